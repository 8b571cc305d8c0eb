/** Computes when schedules are due, with pure functions over definitions and times. */
export { findCronProblem } from "./cron-expression.ts";
export { describeIdleReason, describeSchedule, describeTiming, stateOf } from "./describe.ts";
export { firstDueTimeAfter, lastDueTimeUpTo, parseLocalTime } from "./due-times.ts";
export type { WakePlan } from "./plan-wake.ts";
export { dueBetween, nextDueOf, planBackfill, planWake } from "./plan-wake.ts";
