/** The preview of an invocation that is shown beside a list. */
import type { InvocationView, JournalView } from "#core/api-types/views";
import { stepsFromColumns } from "../model/read-steps.ts";
import type { Payload, Step } from "../model/step.ts";
import { groupSteps } from "../model/step-groups.ts";
import { request } from "./client.ts";
import { getInvocation } from "./run.ts";

export interface InvocationPreview {
  readonly run: InvocationView;
  readonly input: Payload | undefined;
  readonly result: Payload | undefined;
  /** The last few steps, without the input and the output. */
  readonly steps: readonly Step[];
  readonly hasEarlierSteps: boolean;
}

const STEPS_MAX = 8;
/** Number of journal entries to read. A plain step has two, and a streamed one with a limit 13. */
const ENTRIES = 5 * STEPS_MAX;
const PREVIEW_BYTES = "4096";

/**
 * Fetches an invocation with the last few steps of its journal.
 * @param seesPayloads false for roles that may not read journals
 */
export async function getInvocationPreview(
  id: string,
  seesPayloads: boolean,
  signal: AbortSignal,
): Promise<InvocationPreview> {
  const read = (from: number, limit: number) => {
    const query = { from: String(from), limit: String(limit), preview: PREVIEW_BYTES };
    return request<JournalView>(["stet", "invocations", id, "journal"], { query, signal });
  };
  const [run, first] = await Promise.all([
    getInvocation(id, signal),
    seesPayloads ? read(0, ENTRIES / 2) : undefined,
  ]);
  const from = first?.next ? Math.max(1, first.length - ENTRIES) : 0;
  const all = first === undefined ? [] : stepsFromColumns(first.steps);
  const last = from > 0 ? stepsFromColumns((await read(from, ENTRIES)).steps) : all.slice(1);
  const output = last.find(({ kind }) => kind === "output");
  const rows = groupSteps(last, run);
  const steps = rows.filter((step) => step !== output).slice(-STEPS_MAX);
  return {
    run,
    input: all[0]?.result,
    result: output?.result ?? output?.input,
    steps,
    hasEarlierSteps: steps[0]?.index !== all[1]?.index && steps.length > 0,
  };
}
