/** Compares business fields with the words `about:`, on the partition that stores the inputs. */
import { setImmediate as nextTurn } from "node:timers/promises";
import type { FilterTerm } from "#core/filter-words/index";
import {
  decodeInputPayload,
  type InvocationId,
  invocationIdFromBytes,
  invocationIdToBytes,
} from "#core/model/index";
import type { InspectedPartition } from "#runtime/partition/index";
import type { InspectorContext } from "./invocation-view.ts";
import { businessFieldPathsOf, QUICK_BYTES_MAX, readBusinessFields } from "./payload-summaries.ts";

export interface FieldMatchQuery {
  readonly ids: readonly InvocationId[];
  readonly terms: readonly Extract<FilterTerm, { readonly field: "about" }>[];
}

/**
 * Returns the ids that match all terms. A call without the field matches no negated term either,
 * since a command would otherwise change calls of which nothing is known.
 */
export async function findFieldMatches(
  partition: InspectedPartition,
  { ids, terms }: FieldMatchQuery,
  { schema }: InspectorContext,
): Promise<readonly InvocationId[]> {
  const found: InvocationId[] = [];
  const tables = await partition.tables();
  for await (const { id, status, input } of tables.payloads(ids.map(invocationIdToBytes))) {
    if (input === undefined) continue;
    const paths = businessFieldPathsOf(schema, status.metadata.target);
    const fields = readBusinessFields(decodeInputPayload(input.body), paths);
    const matches = terms.every(({ name, values, isNot }) =>
      fields.some((field) => field.name === name && values.includes(field.value) !== isNot),
    );
    if (matches) found.push(invocationIdFromBytes(id));
    if (input.body.length > QUICK_BYTES_MAX) await nextTurn();
  }
  return found;
}
