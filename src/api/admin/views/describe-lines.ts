/** Describes invocations for the rows of a list. Runs on the partition that stores them. */

import type { SentencePart } from "#core/api-types/views";
import type { State } from "#core/filter-words/index";
import type { InvocationId } from "#core/model/index";
import type { InspectedPartition } from "#runtime/partition/index";
import { type Moment, viewInvocation } from "./invocation-view.ts";
import { findPlaces } from "./limit-waits.ts";

/** State, sentence and error of one invocation, as its partition reports them for a list row. */
export interface Line {
  /** Missing in responses from earlier versions. */
  readonly state?: State;
  readonly sentence: string;
  readonly error: string | null;
}

export type Lines = Readonly<Record<InvocationId, Line>>;

/** Maximum invocation ids in one query. */
export const LINES_MAX = 100;
const ERROR_CHARACTERS_MAX = 300;

export async function describeLines(
  partition: InspectedPartition,
  { ids }: { readonly ids: readonly InvocationId[] },
  moment: Moment,
): Promise<Lines> {
  const lines: Record<InvocationId, Line> = {};
  const shown = ids.slice(0, LINES_MAX);
  const places = await findPlaces(partition, shown, moment);
  for (const id of shown) {
    const view = await viewInvocation(partition, id, { ...moment, places });
    if (view === undefined) continue;
    const { state, sentence, failure } = view;
    lines[id] = { state, sentence: textOf(sentence), error: firstLineOf(failure?.message) };
  }
  return lines;
}

/** Returns a sentence as plain text, without its links. */
export function textOf(parts: readonly SentencePart[]): string {
  return parts.map(({ text }) => text).join("");
}

function firstLineOf(message: string | undefined): string | null {
  return message?.split("\n", 1)[0]?.slice(0, ERROR_CHARACTERS_MAX) ?? null;
}
