/** Loads the rows that schedule commands read, concurrently instead of one by one during apply. */
import {
  type InvocationId,
  isExclusive,
  isFirstCallForDueTime,
  SCHEDULE_RESULT_TYPE,
  scheduledCallOf,
  serviceInstanceKeyOf,
} from "#core/model/index";
import { type Command, type OutboxMessage, receiverIdOf } from "#core/state-machine/index";
import type { PartitionStore } from "#runtime/partition-store/index";

/** Returns true if a command reads schedules. Most commands do not. */
export function commandReadsSchedules(command: Command): boolean {
  const { kind } = command;
  if (kind === "fire-schedules" || kind === "put-schedule" || kind === "change-schedule")
    return true;
  return kind === "deliver" && command.items.some(({ message }) => isResult(message));
}

function isResult(message: OutboxMessage): boolean {
  return message.kind === "complete" && message.notificationType === SCHEDULE_RESULT_TYPE;
}

function schedulesOf(commands: readonly Command[]): readonly InvocationId[] {
  return commands.flatMap((command) => {
    switch (command.kind) {
      case "fire-schedules":
        return command.turns.map((turn) => turn.scheduleId);
      case "put-schedule":
      case "change-schedule":
        return [command.scheduleId];
      case "deliver":
        return command.items.flatMap(({ message }) =>
          isResult(message) ? receiverIdOf(message) : [],
        );
      default:
        return [];
    }
  });
}

/**
 * Loads the schedules that the commands read, and the rows needed by the calls that these schedules
 * make in this partition.
 */
export async function preloadScheduleRows(
  commands: readonly Command[],
  store: PartitionStore,
): Promise<void> {
  await store.schedules.preload(schedulesOf(commands));
  const turns = commands.flatMap((command) =>
    command.kind === "fire-schedules" ? command.turns : [],
  );
  const calls = turns.flatMap(({ scheduleId, callee, firings }) => {
    const status = store.schedules.get(scheduleId);
    if (status === undefined || callee === undefined) return [];
    return firings.flatMap((firing) => {
      return isFirstCallForDueTime(status, callee, firing)
        ? []
        : scheduledCallOf(status.definition, callee, firing);
    });
  });
  const local = calls.filter(({ id }) => store.isLocal(id));
  const instances = local.flatMap(({ target }) =>
    isExclusive(target) ? serviceInstanceKeyOf(target) : [],
  );
  await Promise.all([
    store.invocations.preload(local.map(({ id }) => id)),
    store.objects.preload(instances),
  ]);
}
