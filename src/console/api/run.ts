/** Requests for one invocation: its status, journal, timing and state changes. */
import type {
  FailedAttempt,
  InvocationOutcome,
  InvocationView,
  JournalView,
  StateHistory,
  TimingView,
} from "#core/api-types/views";
import { stepsFromColumns } from "../model/read-steps.ts";
import type { Step } from "../model/step.ts";
import { fetchBytes, request } from "./client.ts";
import { listInvocations } from "./invocations.ts";

/** A journal, or its beginning. */
export interface Journal {
  readonly steps: readonly Step[];
  /** Number of entries in the whole journal. */
  readonly length: number;
  /** The index at which the next steps begin, or null if there are no more. */
  readonly next: number | null;
  readonly attempts: readonly FailedAttempt[];
  /** Set if the user's role may not read payloads, and therefore sees no steps. */
  readonly isHidden?: true;
}

const STEPS_MAX = 5_000;
const LAST_ENTRIES = 20;
/** Maximum number of steps that a page loads for one invocation. */
const ALL_STEPS_MAX = 100_000;

export function getInvocation(id: string, signal?: AbortSignal): Promise<InvocationView> {
  return request(["stet", "invocations", id], signal ? { signal } : {});
}

export async function getJournal(id: string, from = 0, signal?: AbortSignal): Promise<Journal> {
  const path = ["stet", "invocations", id, "journal"];
  const query = { from: String(from), limit: String(STEPS_MAX) };
  const options = { query, ...(signal ? { signal } : {}) };
  const view = await request<JournalView>(path, options);
  const { length, next, attempts } = view;
  return { steps: stepsFromColumns(view.steps), length, next, attempts };
}

/** Fetches the last steps of a journal, without reading all of it. */
export async function getLastSteps(id: string, signal: AbortSignal): Promise<readonly Step[]> {
  const read = (from: number) => {
    const query = { from: String(from), limit: String(LAST_ENTRIES) };
    return request<JournalView>(["stet", "invocations", id, "journal"], { query, signal });
  };
  const first = await read(0);
  return stepsFromColumns(
    (first.next === null ? first : await read(first.length - LAST_ENTRIES)).steps,
  );
}

/** Fetches all steps of a journal, up to `ALL_STEPS_MAX`. */
export async function getWholeJournal(id: string, signal: AbortSignal): Promise<Journal> {
  let journal = await getJournal(id, 0, signal);
  while (journal.next !== null && journal.steps.length < ALL_STEPS_MAX) {
    const more = await getJournal(id, journal.next, signal);
    journal = { ...more, steps: [...journal.steps, ...more.steps] };
  }
  return journal;
}

export function getTiming(id: string, signal: AbortSignal): Promise<TimingView> {
  return request(["stet", "invocations", id, "timing"], { signal });
}

export function getStateHistory(id: string, signal: AbortSignal): Promise<StateHistory> {
  return request(["stet", "invocations", id, "state"], { signal });
}

/** Fetches the result value of a completed invocation. */
export async function getResultBytes(id: string, signal: AbortSignal): Promise<Uint8Array> {
  const path = ["stet", "invocations", id, "result"];
  const { value_base64: encoded = "" } = await request<InvocationOutcome>(path, { signal });
  return Uint8Array.from(atob(encoded), (character) => character.charCodeAt(0));
}

/**
 * Fetches the full input or result of a step. The journal's response has only a preview of each.
 */
export function getPayload(
  id: string,
  index: number,
  which: "input" | "result",
): Promise<Uint8Array> {
  return fetchBytes(["stet", "invocations", id, "journal", String(index), which]);
}

/**
 * Returns the id of the latest successful invocation of the same handler, as an example of the
 * steps that may follow. Returns `later` while completed invocations are still being indexed.
 */
export async function findExampleInvocation(
  { id: own, service, handler, usual }: InvocationView,
  signal: AbortSignal,
): Promise<string | undefined> {
  if (usual !== undefined) return usual?.latest ?? undefined;
  const show = `succeeded service:${JSON.stringify(service)} handler:${JSON.stringify(handler)}`;
  const { invocations, indexing } = await listInvocations({ show, limit: 2 }, signal);
  const other = invocations.find(({ id }) => id !== own);
  return other?.id ?? (indexing === null ? undefined : "later");
}
