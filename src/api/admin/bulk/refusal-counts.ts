import type { BulkOperationRefusals } from "#core/api-types/bulk";
import type { InvocationId } from "#core/model/index";
import type { InvocationOperationOutcome } from "../invocation-operation.ts";

/** The number of example ids that are kept per reason. */
export const REFUSAL_EXAMPLES_MAX = 10;
/** The maximum number of distinct reasons. Partitions produce far fewer. */
const REASONS_MAX = 100;

type Failed = Extract<InvocationOperationOutcome, { readonly kind: "failed" }>;

interface Counted {
  readonly code: string;
  readonly reason: string;
  count: number;
  readonly ids: string[];
}

/** Counts the refusals of a bulk operation by reason, with a few example ids for each. */
export class RefusalCounts {
  readonly #byReason = new Map<string, Counted>();

  /**
   * Counts `count` refusals with the same reason.
   *
   * @param ids some of the refused invocations, of which the first are kept as examples
   */
  add({ code, reason }: Failed, count: number, ids: readonly InvocationId[]): void {
    const sentence = withoutId(reason.batch);
    const isKnown = this.#byReason.has(sentence) || this.#byReason.size < REASONS_MAX;
    const key = isKnown ? sentence : "Other reasons";
    const counted = this.#byReason.get(key) ?? { code, reason: key, count: 0, ids: [] };
    this.#byReason.set(key, counted);
    counted.count += count;
    counted.ids.push(...ids.slice(0, REFUSAL_EXAMPLES_MAX - counted.ids.length));
  }

  /** Returns the refusals by reason, most frequent first. */
  list(): readonly BulkOperationRefusals[] {
    return [...this.#byReason.values()]
      .sort((left, right) => right.count - left.count)
      .map((counted) => ({ ...counted, ids: [...counted.ids] }));
  }
}

/** Removes invocation ids from a message, so that equal reasons are counted together. */
function withoutId(sentence: string): string {
  return sentence.replaceAll(/ 'inv_\w*'/g, "");
}
