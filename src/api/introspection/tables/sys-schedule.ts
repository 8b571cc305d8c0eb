import { formatTarget, type ScheduleStatus } from "#core/model/index";
import { describeSchedule, describeTiming, scheduleStateOf } from "#core/schedules/index";
import { defineColumns, table } from "../table.ts";

export const sysSchedule = table<ScheduleStatus>({
  name: "sys_schedule",
  description: "One row for each schedule, with its next time and its last results",
  columns: defineColumns([
    ["text name", "Name of the schedule", ({ definition }) => definition.name],
    ["text set", "Set with which it is declared", ({ definition }) => definition.set],
    [
      "text state",
      "active, paused (by an operator), stopped (after failures) or finished",
      scheduleStateOf,
    ],
    ["text sentence", "What it does and waits for", describeSchedule],
    ["text schedule", "When it is due", ({ definition }) => describeTiming(definition)],
    [
      "text target",
      "What it calls, as service/key/handler",
      ({ definition: { call } }) =>
        formatTarget({ ...call, serviceType: "service", handlerType: "shared" }),
    ],
    [
      "timestamp next_at",
      "Next time that is due; null while it is paused",
      ({ pause, next }) => (pause === undefined ? next?.dueMs : undefined),
    ],
    ["uint32 running", "Calls that have not ended", (row) => row.running.length],
    ["uint32 waiting", "Due times that wait until these have ended", (row) => row.waiting.length],
    ["uint64 calls", "Calls so far", "callCount"],
    ["uint32 failures_in_row", "Failures since the last success", "failuresInRow"],
    [
      "timestamp last_due_at",
      "Due time of the last result",
      ({ results: [last] }) => last?.untilMs ?? last?.dueMs,
    ],
    [
      "text last_outcome",
      "succeeded, failed, skipped or missed",
      ({ results: [last] }) => last?.outcome,
    ],
    ["text last_reason", "Why it failed, or was skipped", ({ results: [last] }) => last?.reason],
    [
      "text last_invocation_id",
      "Call of the last result",
      ({ results: [last] }) => last?.invocationId,
    ],
    ["text results_json", "The last results, newest first", (row) => JSON.stringify(row.results)],
    ["timestamp created_at", "When it was created", "createdAtMs"],
    ["timestamp modified_at", "When its state last changed", "modifiedAtMs"],
    ["text scope", "Scope of its calls", ({ definition }) => definition.call.scope],
  ]),
  pushed: {},
  yieldsScope: true,
  scan: ({ scanner }) => scanner.schedules({}),
});
