/** Turns an invocation's status sentence into the texts of a list row. */
import type { ListRowSentence } from "#core/api-types/lists";
import type { SentencePart } from "#core/api-types/views";
import type { DescribedInvocation } from "./describe-invocation.ts";
import { sentenceText } from "./sentence-parts.ts";

export function toListRowSentence(
  parts: readonly SentencePart[],
  invocation: Pick<DescribedInvocation, "state" | "missing_code" | "is_being_cancelled">,
): ListRowSentence {
  const { state, missing_code: missing, is_being_cancelled: isCancelled } = invocation;
  const hasOtherProblem = isCancelled === true || (!!missing && !missing.is_running);
  return {
    sentence: sentenceText(parts),
    short_sentence: sentenceText(parts.filter(({ is }) => is !== "hint")).replace(/\.$/, ""),
    leads_with_error: (state === "failing" || state === "failed") && !hasOtherProblem,
    ...(state === "queued" && { wait_reason: sentenceText(beforeWaitingTime(parts)) }),
  };
}

/**
 * Cuts a status sentence off before its waiting time, and before the word that introduces that
 * time.
 */
function beforeWaitingTime(parts: readonly SentencePart[]): readonly SentencePart[] {
  const index = parts.findIndex(({ is }) => is === "since");
  return index < 1 ? parts : parts.slice(0, index - 1);
}
