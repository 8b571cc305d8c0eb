/** Checks the durations that the SDK gets, for programs that no compiler has checked. */
import { isUnreadable, UNITS } from "./duration.ts";
import { warnOnce } from "./options.ts";

export const NEEDS_DURATION = `needs a duration such as { minutes: 5 }, in ${UNITS.join(", ")}`;
const KEY_RETENTION = /^(idempotency|workflow)Retention$/;
const OTHER_DURATION = /(Retention|Timeout|Interval)$/;

/** Units without values may mean a wait that is optional, so they get only a warning. */
export function refuseUnreadable(duration: unknown, owner: string): void {
  if (isUnreadable(duration)) throw new TypeError(`${owner} ${NEEDS_DURATION}`);
  const members: Record<string, unknown> = Object(duration);
  const given = UNITS.filter((unit) => unit in members);
  if (given.length === 0 || given.some((unit) => (members[unit] ?? null) !== null)) return;
  warnOnce(`${owner} has no value for ${given[0]}, so it is zero. If you mean that, pass 0`);
}

/**
 * Checks the SDK's options of a service or handler. Released versions have taken any duration.
 *
 * @throws TypeError only for a key's retention, without which a duplicate would run again
 */
export function checkDurations(options: { retryPolicy?: object } | undefined, owner: string): void {
  for (const [name, value] of Object.entries({ ...options, ...options?.retryPolicy })) {
    if (KEY_RETENTION.test(name)) refuseUnreadable(value, `${owner}, in ${name},`);
    else if (OTHER_DURATION.test(name) && isUnreadable(value))
      warnOnce(`${owner}, in ${name}, ${NEEDS_DURATION}. Anything else counts as zero`);
  }
}
