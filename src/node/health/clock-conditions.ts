/** Tells operators which clock is wrong, or why the node cannot know. */
import type { Clock } from "#base/clock";
import type { ConditionFinding } from "#base/conditions";
import type { NodeInfo } from "#cluster";
import { decodeRecord } from "#core/records/command-codec";
import { CLOCK_TOLERANCE_MS, type ClockWitnesses, MACHINES_MIN } from "../clock/choose-time.ts";
import type { GuardedClock } from "../clock/guarded-clock.ts";
import { isFirstOfMachine } from "./neighbours.ts";

/** A machine reports its clock if that is overruled, or ahead of all others that are in use. */
export function findClockDifference(self: NodeInfo, clock: GuardedClock): ConditionFinding[] {
  const { time, aheadMs } = clock.status();
  if (time === undefined || !isFirstOfMachine(self)) return [];
  const { machineCount, readings } = clock.witnesses();
  const inUse = readings.filter((each) => each.isConfirmed || machineCount < MACHINES_MIN);
  const leadsMs = inUse.map((each) => Math.max(0, time.originMs - each.originMs - each.errorMs));
  const offMs = aheadMs === 0 && inUse.length > 0 ? Math.min(...leadsMs) : aheadMs;
  if (Math.abs(offMs) <= CLOCK_TOLERANCE_MS) return [];
  const seconds = (Math.abs(offMs) / 1_000).toFixed(1);
  return [{ detail: `N${self.nodeId} is ${seconds} s ${offMs > 0 ? "ahead" : "behind"}` }];
}

/** Returns the detail of `START_WAITS`. A clock that is before the log's time is likely wrong. */
export function describeUnknownTime(
  wall: Clock,
  { readings }: ClockWitnesses,
  lastRecords: readonly Uint8Array[],
): string {
  const print = (timeMs: number) => new Date(timeMs).toISOString();
  const others = readings.map((it) => `${it.name} has ${print(it.originMs + wall.monotonicMs())}`);
  const loggedMs = lastRecords.map((record) => decodeRecord(record).timeMs);
  return (
    `for a majority of clocks that agree. This machine has ${print(wall.nowMs())}, ` +
    `${others.join(", ") || "no other answers"}, and the newest time in the log is ` +
    `${loggedMs.length > 0 ? print(Math.max(...loggedMs)) : "unknown"}. Start another ` +
    "machine, or correct a wrong clock. If you cannot, restart a node whose clock is right with " +
    "--unsafe-trust-clock"
  );
}
