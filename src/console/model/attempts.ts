/** Failed attempts as people count them. */
import type { FailedAttempt } from "#core/api-types/views";

/** Equal failures in a row. */
export interface AttemptGroup {
  readonly count: number;
  readonly firstMs: number;
  readonly lastMs: number;
  readonly message: string;
  readonly stack: string | null;
  /** Place of the step in the journal. */
  readonly stepIndex: number | null;
}

/** @param attempts the oldest first; the newest group comes first */
export function groupAttempts(attempts: readonly FailedAttempt[]): readonly AttemptGroup[] {
  const groups: AttemptGroup[] = [];
  for (const { at, message, stack, step_index: stepIndex } of attempts) {
    const atMs = Date.parse(at);
    const last = groups.at(-1);
    if (last !== undefined && last.message === message && last.stepIndex === stepIndex) {
      groups[groups.length - 1] = { ...last, count: last.count + 1, lastMs: atMs };
    } else {
      groups.push({ count: 1, firstMs: atMs, lastMs: atMs, message, stack, stepIndex });
    }
  }
  return groups.reverse();
}
