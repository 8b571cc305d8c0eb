/**
 * Returns a function that gives at least the whole milliseconds since this call. The wall clock can
 * be set back, and the steady one stands still while a device sleeps, so it asks both.
 */
export function startStopwatch(): () => number {
  const [wallMs, steadyMs] = [Date.now(), performance.now()];
  return () => Math.ceil(Math.max(Date.now() - wallMs, performance.now() - steadyMs));
}
