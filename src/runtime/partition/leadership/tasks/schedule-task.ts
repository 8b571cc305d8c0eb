import type { LeaderTask, TaskContext } from "../leader-task.ts";
import { ScheduleRunner } from "../schedule-runner.ts";
import { ScheduleTroubles } from "../schedule-troubles.ts";

export interface ScheduleTask extends LeaderTask {
  readonly runner: ScheduleRunner;
  readonly troubles: ScheduleTroubles;
}

/** Makes the calls of schedules whose timers fire, and tracks the schedules that cannot call. */
export function scheduleTask(context: TaskContext): ScheduleTask {
  const { partitionId, store, services, onError } = context;
  const troubles = new ScheduleTroubles();
  const runner = new ScheduleRunner({
    clock: services.clock,
    scheduler: services.scheduler,
    store,
    onError,
    schema: () => services.schema(),
    encryption: () => services.encryption?.(),
    format: () => services.format(),
    propose: (command) => context.apply(command),
  });
  return {
    runner,
    troubles,
    effectKinds: ["schedule-stopped"],
    start(written) {
      written.then(() => troubles.read(services.tables(partitionId))).catch(onError);
    },
    onEffect(effect) {
      if (effect.kind === "schedule-stopped") troubles.note(effect.name, effect.problem);
    },
    close: () => runner.close(),
  };
}
