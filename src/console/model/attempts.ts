/** Groups the failed attempts of a run for display. */
import type { FailedAttempt } from "#core/api-types/views";

/** Consecutive attempts that failed at the same step with the same message. */
export interface AttemptGroup {
  readonly count: number;
  readonly firstMs: number;
  readonly lastMs: number;
  readonly message: string;
  readonly stack: string | null;
  /** The index of the failed step in the journal. */
  readonly stepIndex: number | null;
}

/**
 * Groups consecutive equal failures, and returns the newest group first.
 *
 * @param attempts the oldest first
 */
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
