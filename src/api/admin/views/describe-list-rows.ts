/** Describes invocations for the rows of a list. Runs on the partition that stores them. */

import type { ListRowSentence } from "#core/api-types/lists";
import type { InvocationDisplayState } from "#core/filter-words/index";
import type { InvocationId } from "#core/model/index";
import type { InspectedPartition } from "#runtime/partition/index";
import { type InspectorContext, viewInvocation } from "./invocation-view.ts";
import { findQueuePositions } from "./limit-waits.ts";
import { toListRowSentence } from "./list-sentence.ts";

/**
 * The state, status sentence and error of one invocation, as its partition reports them for a list
 * row.
 */
export interface ListRowDescription extends ListRowSentence {
  /** Missing in responses from earlier versions. */
  readonly state?: InvocationDisplayState;
  readonly error: string | null;
}

export type ListRowDescriptions = Readonly<Record<InvocationId, ListRowDescription>>;

/** Maximum invocation ids in one query. */
export const DESCRIBED_ROWS_MAX = 100;
const ERROR_CHARACTERS_MAX = 300;

export async function describeListRows(
  partition: InspectedPartition,
  { ids }: { readonly ids: readonly InvocationId[] },
  context: InspectorContext,
): Promise<ListRowDescriptions> {
  const lines: Record<InvocationId, ListRowDescription> = {};
  const shown = ids.slice(0, DESCRIBED_ROWS_MAX);
  const positions = await findQueuePositions(partition, shown, context);
  for (const id of shown) {
    const view = await viewInvocation(partition, id, { ...context, positions });
    if (view === undefined) continue;
    const { state, sentence, failure } = view;
    lines[id] = {
      state,
      ...toListRowSentence(sentence, view),
      error: firstLineOf(failure?.message),
    };
  }
  return lines;
}

function firstLineOf(message: string | undefined): string | null {
  return message?.split("\n", 1)[0]?.slice(0, ERROR_CHARACTERS_MAX) ?? null;
}
