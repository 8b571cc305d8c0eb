import type { LeaderTask, LeaderTaskContext } from "../leader-task.ts";
import { ScheduleProblems } from "../schedule-problems.ts";
import { ScheduleRunner } from "../schedule-runner.ts";

export interface ScheduleTask extends LeaderTask {
  readonly runner: ScheduleRunner;
  readonly problems: ScheduleProblems;
}

/** Makes the calls of schedules whose timers fire, and tracks the schedules that cannot call. */
export function scheduleTask(context: LeaderTaskContext): ScheduleTask {
  const { partitionId, store, services, onError } = context;
  const problems = new ScheduleProblems();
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
    problems,
    effectKinds: ["schedule-stopped"],
    start(written) {
      written.then(() => problems.read(services.tables(partitionId))).catch(onError);
    },
    onEffect(effect) {
      if (effect.kind === "schedule-stopped") problems.note(effect.name, effect.problem);
    },
    close: () => runner.close(),
  };
}
