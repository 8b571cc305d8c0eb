/**
 * Reports the schedules that differ from their declarations in code. The leader of the first
 * partition compares them, and only once some code has declared one.
 */
import { pacedSchedules } from "#runtime/partition/index";
import { hasDeclaredSchedules } from "#runtime/schema/service-schedules";
import type { NodeParts } from "../feature.ts";
import { loadAdmin } from "../ports/admin.ts";

/** The intervals are in ticks of a second. The short one applies while something differs. */
const TICKS_PER_CHECK = 30;
const TICKS_PER_RECHECK = 2;
const SHOWN_MAX = 5;

export function openDeclaredScheduleNotices(parts: NodeParts) {
  const { registry, host, world, conditions, logger } = parts;
  let version: number | undefined;
  let isInUse = false;
  let isChecking = false;
  let ticksLeft = 0;

  async function check(): Promise<void> {
    const [{ findUnappliedSchedules }] = await loadAdmin();
    const found = await host.scans.round("declared-schedules", (pace) => {
      const schedules = pacedSchedules(host, pace);
      return findUnappliedSchedules({ schedules, clock: world.clock }, registry.view());
    });
    const detail = found.slice(0, SHOWN_MAX).join(". ");
    conditions.replace("SCHEDULE_NOT_APPLIED", found.length > 0 ? [{ detail }] : []);
    if (found.length > 0) ticksLeft = TICKS_PER_RECHECK;
  }

  return {
    reportConditions(): void {
      const snapshot = registry.view();
      if (snapshot.version !== version) {
        version = snapshot.version;
        isInUse ||= hasDeclaredSchedules(snapshot.document.deployments);
        // The registration gets a moment to write its schedules.
        ticksLeft = TICKS_PER_RECHECK;
      }
      if (!isInUse || isChecking) return;
      if (host.processor(host.partitionOfKey(0n))?.isLeader !== true) {
        conditions.replace("SCHEDULE_NOT_APPLIED", []);
        host.scans.forget("declared-schedules");
      } else if (--ticksLeft <= 0) {
        ticksLeft = TICKS_PER_CHECK;
        isChecking = true;
        check()
          .catch((error: unknown) => logger.debug("Cannot read the declared schedules", { error }))
          .finally(() => {
            isChecking = false;
          });
      }
    },
  };
}
