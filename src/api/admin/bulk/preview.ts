import type {
  BulkOperationExample,
  BulkOperationPreview,
  BulkOperationVerb,
} from "#core/api-types/bulk";
import type { InvocationId } from "#core/model/index";
import {
  type InvocationOperationRequest,
  invocationOperationOutcome,
} from "../invocation-operation.ts";
import type { InvocationFinder } from "./invocation-finder.ts";
import { predictOperationReply } from "./predict-reply.ts";
import { REFUSAL_EXAMPLES_MAX, RefusalCounts } from "./refusal-counts.ts";
import { type InvocationSelection, selectionToFilters } from "./selection.ts";

export interface OperationPreviewOptions {
  readonly verb: BulkOperationVerb;
  readonly selection: InvocationSelection;
  readonly finder: InvocationFinder;
  readonly requestFor: (id: InvocationId) => InvocationOperationRequest;
}

/**
 * A placeholder id for predicting an operation's outcome, which does not depend on the invocation's
 * id.
 */
const ANY_ID = "inv_" as InvocationId;

export async function countSelectedInvocations(
  selection: InvocationSelection,
  finder: InvocationFinder,
): Promise<number> {
  if (selection.kind === "ids") return selection.ids.length;
  const groups = await finder.groups(selection.terms);
  return groups.reduce((sum, { count }) => sum + count, 0);
}

/**
 * Predicts the outcome of a bulk operation, assuming that the invocations do not change in the
 * meantime.
 */
export async function previewOperation(
  options: OperationPreviewOptions,
): Promise<BulkOperationPreview> {
  const { verb, selection, finder } = options;
  const request = options.requestFor(ANY_ID);
  const refusals = new RefusalCounts();
  const changed: BulkOperationExample[] = [];
  let matching = 0;
  for (const terms of selectionToFilters(selection)) {
    for (const group of await finder.groups(terms)) {
      const { count, examples } = group;
      matching += count;
      const outcome = invocationOperationOutcome(request, predictOperationReply(request, group));
      if (outcome.kind !== "failed") changed.push(...examples);
      else {
        const ids = examples.map(({ id }) => id as InvocationId);
        refusals.add(outcome, count, ids);
      }
    }
  }
  const missing = selection.kind === "ids" ? selection.ids.length - matching : 0;
  const gone = invocationOperationOutcome(request, { kind: "not-found" });
  if (missing > 0 && gone.kind === "failed") refusals.add(gone, missing, []);
  return {
    verb,
    matching: matching + missing,
    refusals: refusals.list(),
    examples: changed
      .sort((left, right) => left.created_at.localeCompare(right.created_at))
      .slice(0, REFUSAL_EXAMPLES_MAX),
  };
}
