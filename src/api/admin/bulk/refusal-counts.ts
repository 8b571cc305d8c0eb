import type { OperationRefusals } from "#core/api-types/bulk";
import type { InvocationId } from "#core/model/index";
import type { OperationOutcome } from "../invocation-operation.ts";

/** Ids that are kept of each reason. */
export const EXAMPLES_MAX = 10;
/** Reasons that are told apart; what partitions answer has far fewer. */
const REASONS_MAX = 100;

type Failed = Extract<OperationOutcome, { readonly kind: "failed" }>;

interface Counted {
  readonly code: string;
  readonly reason: string;
  count: number;
  readonly ids: string[];
}

export class RefusalCounts {
  readonly #byReason = new Map<string, Counted>();

  /** @param ids some of those that were refused; the first are kept as examples */
  add({ code, reason }: Failed, count: number, ids: readonly InvocationId[]): void {
    const sentence = withoutId(reason.batch);
    const isKnown = this.#byReason.has(sentence) || this.#byReason.size < REASONS_MAX;
    const key = isKnown ? sentence : "Other reasons";
    const counted = this.#byReason.get(key) ?? { code, reason: key, count: 0, ids: [] };
    this.#byReason.set(key, counted);
    counted.count += count;
    counted.ids.push(...ids.slice(0, EXAMPLES_MAX - counted.ids.length));
  }

  /** The most frequent first. */
  list(): readonly OperationRefusals[] {
    return [...this.#byReason.values()]
      .sort((left, right) => right.count - left.count)
      .map((counted) => ({ ...counted, ids: [...counted.ids] }));
  }
}

/** The same sentence for all: `The invocation 'inv_…' was already completed` names none. */
function withoutId(sentence: string): string {
  return sentence.replaceAll(/ 'inv_\w*'/g, "");
}
