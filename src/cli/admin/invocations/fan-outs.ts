/** Counts the items of an invocation's fan-outs, as the console does. */
import { urlPath } from "#base/url-path";
import type { InvocationView, JournalView, StepColumns } from "#core/api-types/views";
import { FanOutReader } from "#core/fan-outs/fan-out-reader";
import {
  countItems,
  describeCounts,
  type FanOutCounts,
  findParallelSteps,
  type StepOutline,
  startsFanOut,
} from "#core/fan-outs/fan-outs";
import type { CommandRun } from "../../command.ts";
import {
  EXIT_FORBIDDEN,
  EXIT_NOT_FOUND,
  type OperatorError,
} from "../../operator/operator-error.ts";
import type { AdminClient } from "../admin-client.ts";

const STEPS_MAX = 100_000;
const FAN_OUTS_SHOWN = 10;
const FAILURES_SHOWN = 10;

export interface DescribedFanOut {
  readonly name: string;
  readonly step: number;
  /** Null if a journal that the counts need is gone, forbidden or too long. */
  readonly counts: FanOutCounts | null;
  readonly first_failures: readonly { item: string; id?: string | undefined; error: string }[];
}

/** Returns the last fan-outs of an invocation, or none if the user may not read its journal. */
export async function readFanOuts(
  client: AdminClient,
  view: InvocationView | undefined,
): Promise<readonly DescribedFanOut[]> {
  if (!view?.journal_length) return [];
  const steps = (await readSteps(client, view.id).catch(ignore(EXIT_FORBIDDEN))) ?? [];
  const found = findParallelSteps(steps).map(({ name, items }): DescribedFanOut => {
    const failures = items.filter(({ failure }) => failure !== undefined);
    return {
      name,
      step: items[0]?.index ?? 0,
      counts: steps.length > STEPS_MAX ? null : countItems(items),
      first_failures: failures.slice(0, FAILURES_SHOWN).map(describeFailure),
    };
  });
  const reader = new FanOutReader({
    stepsOf: (id) => readSteps(client, id),
    idempotencyKeyOf: async (id) =>
      (await client.find<InvocationView>(urlPath`/stet/invocations/${id}`))?.idempotency_key,
  });
  for (const call of steps.filter((step) => startsFanOut(step, view)).slice(-FAN_OUTS_SHOWN)) {
    const read = await reader.read(call, FAILURES_SHOWN).catch(ignore(EXIT_FORBIDDEN));
    found.push({
      name: call.called?.service ?? "",
      step: call.index,
      counts: read ? { total: read.total, done: read.done, failed: read.failed } : null,
      first_failures: read?.failures.map(describeFailure) ?? [],
    });
  }
  return found.sort((left, right) => left.step - right.step).slice(-FAN_OUTS_SHOWN);
}

export function printFanOuts(fanOuts: readonly DescribedFanOut[], { table }: CommandRun): string[] {
  return fanOuts.flatMap(({ name, step, counts, first_failures }) => {
    const items = counts
      ? describeCounts(counts).join(", ")
      : "not counted: a journal is gone, forbidden to you, or too long";
    const rows = first_failures.map(({ item, id, error }) => [item, id, error.split("\n")[0]]);
    const more = (counts?.failed ?? 0) - rows.length;
    return [
      "",
      table(["#", "FAN-OUT", "ITEMS"], [[step, name, items]]),
      ...(rows.length === 0 ? [] : ["", table(["FAILED ITEM", "INVOCATION", "ERROR"], rows)]),
      ...(more > 0 ? [`The console lists the other ${more.toLocaleString("en")}.`] : []),
    ];
  });
}

function describeFailure({ index, name, callName, calledId, failure = "" }: StepOutline) {
  return { item: callName || name || `step ${index}`, id: calledId, error: failure };
}

function ignore(exitCode: number) {
  return (error: OperatorError): undefined => {
    if (error.exitCode !== exitCode) throw error;
  };
}

async function readSteps(client: AdminClient, id: string): Promise<readonly StepOutline[]> {
  const path = urlPath`/stet/invocations/${id}/journal`;
  const steps: StepOutline[] = [];
  for (let from: number | null = 0; from !== null && steps.length <= STEPS_MAX;) {
    const page: JournalView | undefined = await client
      .call<JournalView>(path, { query: { from, preview: 0 } })
      .catch(ignore(EXIT_NOT_FOUND));
    if (page === undefined) return [];
    steps.push(...outlinesOf(page.steps));
    from = page.next;
  }
  return steps;
}

function outlinesOf(columns: StepColumns): readonly StepOutline[] {
  const epochMs = Date.parse(columns.epoch);
  const failures = new Map(columns.failures.map((it) => [it.row, `[${it.code}] ${it.message}`]));
  const called = new Map(columns.called.map((each) => [each.row, each]));
  return columns.index.map((index, row) => {
    const [startMs = 0, tookMs = null] = [columns.start_ms[row], columns.took_ms[row]];
    return {
      index,
      kind: columns.kind[row] ?? "other",
      name: columns.name[row] ?? "",
      endMs: tookMs === null ? undefined : epochMs + startMs + tookMs,
      endIndex: index + (columns.result_offset?.[row] ?? 0),
      failure: failures.get(row),
      calledId: called.get(row)?.id ?? undefined,
      callName: columns.name[row],
      called: called.get(row)?.target ?? undefined,
    };
  });
}
