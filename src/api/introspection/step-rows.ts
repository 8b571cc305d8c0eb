/** Reads the steps of journals in bounded memory, however long and large the journals are. */
import { type Step, StepReader } from "#core/journal/index";
import { type Failure, type InvocationId, invocationIdFromBytes } from "#core/model/index";
import { forEachInSlices } from "#platform/in-slices";
import type { PartitionScanner, ScanFilter } from "#runtime/partition/index";
import { decodeJournalRun, type StoredJournalRun } from "#runtime/partition/stored-runs";
import { sqlError } from "./query-error.ts";

/** A row of `sys_step`: one step of an invocation's journal, without its payloads. */
export interface StepRow {
  readonly id: InvocationId;
  readonly scope?: string | undefined;
  readonly step: Step;
  readonly failedAttempts: number;
}

const PAGE_ROWS = 1_000;
/** The approximate memory of a step, without its name. */
const STEP_BYTES = 200;
/**
 * A journal's steps are buffered until its end, so that they are returned in order. Beyond this
 * many bytes, the finished steps are returned early.
 */
const HELD_BYTES = 4 * 1024 * 1024;
/** Maximum memory for steps without a result, which must stay buffered. */
const OPEN_BYTES_MAX = 64 * 1024 * 1024;
const FAILURES_MAX = 500_000;
const FAILED: Failure = { code: 0, message: "", metadata: undefined, stacktrace: undefined };

/**
 * Yields pages of `sys_step` rows. A page may be empty, since a step is complete only once its
 * result has been read.
 */
export async function* scanSteps(
  scanner: PartitionScanner,
  filter: ScanFilter,
): AsyncIterable<readonly StepRow[]> {
  const failures = new Map<InvocationId, number[]>();
  yield* readFailures(scanner, filter, failures);
  let journal: JournalSteps | undefined;
  for await (const runs of scanner.journal(filter)) {
    const rows: StepRow[] = [];
    await forEachInSlices(runs, (run) => {
      const id = invocationIdFromBytes(run.id);
      if (id !== journal?.id) {
        journal?.moveAll(rows);
        journal = new JournalSteps(id, run.scope, failures.get(id) ?? []);
      }
      journal.add(run, rows);
    });
    yield* pagesOf(rows);
  }
  const rows: StepRow[] = [];
  journal?.moveAll(rows);
  yield* pagesOf(rows);
}

function* pagesOf(rows: readonly StepRow[]): Iterable<readonly StepRow[]> {
  yield rows.slice(0, PAGE_ROWS);
  for (let at = PAGE_ROWS; at < rows.length; at += PAGE_ROWS) yield rows.slice(at, at + PAGE_ROWS);
}

/** Buffers the steps of one journal until they become rows. */
class JournalSteps {
  readonly id: InvocationId;
  readonly #scope: string | undefined;
  readonly #reader: StepReader;
  /** The commands at which attempts failed, once for each attempt. */
  readonly #failedCommands: readonly number[];
  #steps: Step[] = [];
  #bytes = 0;
  #openBytes = 0;

  constructor(id: InvocationId, scope: string | undefined, failedCommands: readonly number[]) {
    this.id = id;
    this.#scope = scope;
    this.#reader = new StepReader(id);
    this.#failedCommands = failedCommands;
  }

  /**
   * Reads a run of entries. If too many steps are then buffered, moves the finished steps to
   * `rows`.
   */
  add(run: StoredJournalRun, rows: StepRow[]): void {
    for (const entry of decodeJournalRun(run)) {
      const step = this.#reader.add(entry);
      if (step === undefined) continue;
      // Drop the payloads: they are views that would keep the whole read buffer alive.
      Object.assign(step, { input: undefined, result: undefined, failure: step.failure && FAILED });
      if (step.index !== this.#reader.length - 1) continue;
      this.#steps.push(step);
      this.#bytes += bytesOf(step);
    }
    if (this.#bytes < this.#openBytes + HELD_BYTES) return;
    const open = this.#steps.filter(({ endMs }) => endMs === undefined);
    this.#steps = this.#steps.filter(({ endMs }) => endMs !== undefined);
    this.moveAll(rows);
    this.#steps = open;
    this.#openBytes = open.reduce((sum, step) => sum + bytesOf(step), 0);
    this.#bytes = this.#openBytes;
    if (this.#openBytes <= OPEN_BYTES_MAX) return;
    throw exhausted(`${this.id} has too many open steps for sys_step; read sys_journal instead`);
  }

  moveAll(rows: StepRow[]): void {
    const { id } = this;
    const failed = Map.groupBy(this.#failedCommands, (command) =>
      this.#reader.entryIndexOf(command),
    );
    for (const step of this.#steps) {
      const failedAttempts = failed.get(step.index)?.length ?? 0;
      rows.push({ id, scope: this.#scope, step, failedAttempts });
    }
  }
}

function bytesOf({ name, called }: Step): number {
  return STEP_BYTES + name.length + (called?.target?.key?.length ?? 0);
}

/**
 * Fills `failures` with the journal commands at which each invocation's attempts failed. It yields
 * empty pages as it goes, so that the caller can interrupt a long scan.
 */
async function* readFailures(
  scanner: PartitionScanner,
  filter: ScanFilter,
  failures: Map<InvocationId, number[]>,
): AsyncIterable<readonly StepRow[]> {
  let count = 0;
  for await (const events of scanner.journalEvents({ ...filter, withRepeats: true })) {
    for (const { invocationId, failedCommand } of events) {
      if (failedCommand === undefined) continue;
      const own = failures.get(invocationId) ?? [];
      own.push(failedCommand);
      failures.set(invocationId, own);
      count++;
    }
    if (count > FAILURES_MAX) {
      const hint = "add a condition such as id = '…'";
      throw exhausted(`the query reads more than ${FAILURES_MAX} failed attempts; ${hint}`);
    }
    yield [];
  }
}

function exhausted(text: string): Error {
  return sqlError("QUERY_FAILED", `Resources exhausted: ${text}`);
}
