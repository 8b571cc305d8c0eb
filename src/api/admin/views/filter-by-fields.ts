/**
 * Answers queries with the word `about:`. The index has only the beginnings of inputs, in lower
 * case, and none under encryption. So it finds the candidates by the other words, their partitions
 * compare the fields, and the index then answers for the matching ids.
 */
import { assertPresent } from "#base/assert";
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { InvocationList, SelectedInvocationIdPage } from "#core/api-types/lists";
import type { FilterTerm, IndexQuery } from "#core/filter-words/index";
import type { InvocationId } from "#core/model/index";
import type { SchemaSnapshot } from "#runtime/schema/index";
import { AdminError, invalidField } from "../admin-error.ts";
import type { AdminServices } from "../admin-services.ts";
import type { FieldMatchQuery } from "./field-matches.ts";
import { queryPartition } from "./inspectors.ts";
import { businessFieldPathsOf } from "./payload-summaries.ts";

interface Sources extends Pick<AdminServices, "inspection"> {
  /** Both give only what the client may see. */
  ask(query: IndexQuery): Promise<Uint8Array>;
  schema(): SchemaSnapshot;
  readonly signal: AbortSignal | undefined;
}

type Candidates = SelectedInvocationIdPage & Pick<InvocationList, "indexing" | "behind_since">;

const CANDIDATES_MAX = 50_000;
const IDS_PER_QUERY = 250;

/** @throws AdminError if no handler declares a field, or too many inputs would have to be read */
export async function askWithBusinessFields(
  query: IndexQuery,
  sources: Sources,
): Promise<Uint8Array> {
  const { ask, schema } = sources;
  if (!("terms" in query)) return ask(query);
  const fields = query.terms.filter((term) => term.field === "about");
  if (fields.length === 0) return ask(query);
  const others = query.terms.filter((term) => term.field !== "about");
  const declaring = fields.flatMap(({ name }) => termsOfDeclaring(schema(), name));
  const terms = [...others, ...declaring];
  const { ids, next_page, indexing, behind_since } = decodeJson<Candidates>(
    await ask({ kind: "ids", terms, after: undefined, limit: CANDIDATES_MAX }),
  );
  if (next_page !== null) {
    throw invalidField(
      "show",
      `"about:" reads at most ${CANDIDATES_MAX} inputs. Narrow the filter with a state, ` +
        'with "since:", or with "input:" and the same value',
    );
  }
  const matching = await findMatching(sources, { ids: ids as InvocationId[], terms: fields });
  const answer = decodeJson<Candidates>(
    await ask({ ...query, terms: [...others, anyOf("id", matching)] }),
  );
  // The answer is only as complete as the candidates were.
  return encodeJson({
    ...answer,
    indexing: indexing ?? answer.indexing,
    behind_since: behind_since ?? answer.behind_since,
  });
}

function termsOfDeclaring(schema: SchemaSnapshot, field: string): readonly FilterTerm[] {
  const targets = schema
    .serviceNames()
    .flatMap((service) => schema.handlerNames(service).map((handler) => ({ service, handler })))
    .filter((target) => businessFieldPathsOf(schema, target).some(({ name }) => name === field));
  if (targets.length === 0)
    throw invalidField("show", `no handler declares the field "${field}" in stet.about`);
  return (["service", "handler"] as const).map((part) => {
    return anyOf(part, new Set(targets.map((target) => target[part])));
  });
}

function anyOf(field: "service" | "handler" | "id", texts: Iterable<string>): FilterTerm {
  return { field, values: Array.from(texts, (text) => ({ parts: [text] })), isNot: false };
}

async function findMatching(
  { inspection, signal }: Sources,
  { ids, terms }: FieldMatchQuery,
): Promise<readonly InvocationId[]> {
  const found: InvocationId[] = [];
  for (const [partitionId, own] of Map.groupBy(ids, (id) => inspection.partitionOf(id))) {
    while (own.length > 0) {
      if (signal?.aborted) throw new AdminError("REQUEST_ABORTED", "The request was aborted");
      const query = { partitionId, ids: own.splice(0, IDS_PER_QUERY), terms };
      const answer = await queryPartition(inspection, "console.field-matches", query);
      found.push(...decodeJson<InvocationId[]>(assertPresent(answer, "a leader sends a list")));
    }
  }
  return found;
}
