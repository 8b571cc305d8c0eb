import type { Scheduler } from "#base/clock";

/** The result of some work; undefined if it fails, or takes longer than that. */
export async function within<Result>(
  scheduler: Scheduler,
  timeoutMs: number,
  work: Promise<Result> | undefined,
): Promise<Result | undefined> {
  const { promise: isLate, resolve } = Promise.withResolvers<undefined>();
  const timer = scheduler.after(timeoutMs, () => resolve(undefined));
  const result = await Promise.race([work?.catch(() => undefined), isLate]);
  timer.cancel();
  return result;
}
