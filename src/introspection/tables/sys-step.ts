import { factsOfKind, type Step, StepReader } from "#journal";
import { type InvocationId, parseAwakeableId, partitionKeyOf } from "#model";
import type { PartitionScanner, ScanFilter } from "#partition";
import { columnsOf, PARTITION_KEY, table } from "../table.ts";

interface StepRow {
  readonly id: InvocationId;
  readonly step: Step;
  readonly failedAttempts: number;
}

const PAGE_ROWS = 1_000;

export const sysStep = table<StepRow>({
  name: "sys_step",
  description: "One row for each step of invocations: a command of the journal with its result",
  columns: columnsOf([
    [...PARTITION_KEY, (row) => partitionKeyOf(row.id)],
    ["text id", "Id of the invocation", "id"],
    ["uint32 index", "Place of its command in the journal", ({ step }) => step.index],
    ["text kind", "Such as run, call, sleep or get-promise", ({ step }) => step.kind],
    [
      "text name",
      "Name of the step, promise or signal; of a call without one, Service/handler",
      ({ step }) => (hasKey(step) ? undefined : nameOf(step)),
    ],
    [
      "text key",
      "Name of the value of the state, or id of the awakeable",
      ({ step }) => (hasKey(step) && step.name) || undefined,
    ],
    ["text status", "open, succeeded or failed", ({ step }) => statusOf(step)],
    ["timestamp started_at", "When its command was recorded", ({ step }) => step.startMs],
    ["timestamp ended_at", "When its result was recorded", ({ step }) => step.endMs],
    [
      "duration duration",
      "Between both, with failed attempts and the pauses after them",
      ({ step: { startMs, endMs } }) => endMs && Math.max(0, endMs - startMs),
    ],
    [
      "uint32 attempts",
      "Attempts that failed at it, and the one that brought its result; at least 1",
      ({ step, failedAttempts }) => Math.max(1, failedAttempts + (step.endMs ? 1 : 0)),
    ],
    ["text invoked_id", "Invocation that it called", ({ step }) => step.called?.id ?? undefined],
  ]),
  pushed: { invocationId: "id" },
  payloads: ["key"],
  scan: ({ scanner }, filter) => scanSteps(scanner, filter),
});

function hasKey({ kind, name }: Step): boolean {
  if (factsOfKind(kind).state !== undefined) return true;
  return kind !== "run" && name !== "" && parseAwakeableId(name).ok;
}

function nameOf({ name, called }: Step): string | undefined {
  return name || (called?.target ? `${called.target.service}/${called.target.handler}` : undefined);
}

function statusOf({ endMs, failure }: Step): string {
  if (endMs === undefined) return "open";
  return failure === undefined ? "succeeded" : "failed";
}

/** A step is known when its journal has been read to the end: until then, pages may be empty. */
async function* scanSteps(
  scanner: PartitionScanner,
  filter: ScanFilter,
): AsyncIterable<readonly StepRow[]> {
  const failures = await readFailures(scanner, filter);
  let rows: StepRow[] = [];
  let journal: { readonly id: InvocationId; readonly reader: StepReader } | undefined;
  let steps: Step[] = [];
  const endJournal = (): void => {
    if (journal === undefined) return;
    const { id, reader } = journal;
    const failed = failures.get(id)?.map((command) => reader.placeOf(command));
    const failedAt = failed && Map.groupBy(failed, (index) => index);
    for (const step of steps) {
      rows.push({ id, step, failedAttempts: failedAt?.get(step.index)?.length ?? 0 });
    }
    steps = [];
  };
  for await (const entries of scanner.journal(filter)) {
    for (const entry of entries) {
      const { invocationId: id } = entry;
      if (id !== journal?.id) {
        endJournal();
        journal = { id, reader: new StepReader(id) };
      }
      const step = journal.reader.add(entry);
      if (step?.index === journal.reader.length - 1) steps.push(step);
    }
    yield* pagesOf(rows);
    rows = [];
  }
  endJournal();
  yield* pagesOf(rows);
}

function* pagesOf(rows: readonly StepRow[]): Iterable<readonly StepRow[]> {
  yield rows.slice(0, PAGE_ROWS);
  for (let at = PAGE_ROWS; at < rows.length; at += PAGE_ROWS) yield rows.slice(at, at + PAGE_ROWS);
}

/** For each invocation, the commands at which its attempts failed. */
async function readFailures(scanner: PartitionScanner, filter: ScanFilter) {
  const failures = new Map<InvocationId, number[]>();
  for await (const events of scanner.journalEvents({ ...filter, withRepeats: true })) {
    for (const { invocationId, failedCommand } of events) {
      if (failedCommand === undefined) continue;
      const own = failures.get(invocationId) ?? [];
      own.push(failedCommand);
      failures.set(invocationId, own);
    }
  }
  return failures;
}
