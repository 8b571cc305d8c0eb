// The surroundings of one module of `cluster/`: virtual time, and a record of what it reports.
import { type ConditionFinding, type Conditions, NOOP_CONDITIONS } from "#base/conditions";
import type { Logger } from "#base/logger";
import { SimWorld } from "../../simulation/sim-world.ts";

/** The monotonic clock starts here, so that a time differs from a duration. */
export const ORIGIN_MS = 1_000_000;

export function errorWithCode(code: string): Error {
  return Object.assign(new Error(code), { code });
}

export function surroundings() {
  const world = new SimWorld(1);
  const logged: string[] = [];
  const log = (message: string) => void logged.push(message);
  const logger: Logger = { error: log, warn: log, info: log, debug: log, child: () => logger };
  const reported: Record<string, readonly ConditionFinding[] | undefined> = {};
  const replace = (code: string, findings: readonly ConditionFinding[] = []): void => {
    reported[code] = findings.length === 0 ? undefined : findings;
  };
  const conditions: Conditions = {
    ...NOOP_CONDITIONS,
    report: (code, finding = {}) => replace(code, [finding]),
    clear: (code) => replace(code),
    replace,
  };
  const clock = { nowMs: () => world.wallMs, monotonicMs: () => ORIGIN_MS + world.nowMs };
  const defer = (run: () => void) => void world.after(0, run);
  const options = { clock, scheduler: world, defer, random: world.random, logger, conditions };
  return { world, logged, reported, options };
}

/** Lets an hour pass, and returns the number of timers that have fired in it. */
export async function countLeftTimers(world: SimWorld): Promise<number> {
  const before = world.eventCount;
  await world.runFor(3_600_000);
  return world.eventCount - before;
}
