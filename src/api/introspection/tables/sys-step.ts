import { type Step, traitsOfStepKind } from "#core/journal/index";
import { parseAwakeableId, partitionKeyOf } from "#core/model/index";
import { type StepRow, scanSteps } from "../step-rows.ts";
import { defineColumns, PARTITION_KEY_COLUMN, table } from "../table.ts";

export const sysStep = table<StepRow>({
  name: "sys_step",
  description: "One row for each step of invocations: a command of the journal with its result",
  columns: defineColumns([
    [...PARTITION_KEY_COLUMN, (row) => partitionKeyOf(row.id)],
    ["text id", "Id of the invocation", "id"],
    ["uint32 index", "Place of its command in the journal", ({ step }) => step.index],
    ["text kind", "Such as run, call, sleep or get-promise", ({ step }) => step.kind],
    [
      "text name",
      "Name of the step, promise or signal; of a call without one, Service/handler",
      ({ step }) => (hasKey(step) ? undefined : nameOf(step)),
    ],
    [
      "text key",
      "Name of the value of the state, or id of the awakeable",
      ({ step }) => (hasKey(step) && step.name) || undefined,
    ],
    ["text status", "open, succeeded or failed", ({ step }) => statusOf(step)],
    ["timestamp started_at", "When its command was recorded", ({ step }) => step.startMs],
    ["timestamp ended_at", "When its result was recorded", ({ step }) => step.endMs],
    [
      "duration duration",
      "Between both, with failed attempts and the pauses after them",
      ({ step: { startMs, endMs } }) => endMs && Math.max(0, endMs - startMs),
    ],
    [
      "uint32 attempts",
      "Attempts that failed at it, and the one that brought its result; at least 1",
      ({ step, failedAttempts }) => Math.max(1, failedAttempts + (step.endMs ? 1 : 0)),
    ],
    ["text invoked_id", "Invocation that it called", ({ step }) => step.called?.id ?? undefined],
    ["text scope", "Scope of the invocation", "scope"],
  ]),
  pushed: { invocationId: "id", scope: "scope" },
  yieldsScope: true,
  looksUpScope: true,
  isOfJournals: true,
  payloads: ["key"],
  scan: ({ scanner }, filter) => scanSteps(scanner, filter),
});

function hasKey({ kind, name }: Step): boolean {
  if (traitsOfStepKind(kind).state !== undefined) return true;
  return kind !== "run" && name !== "" && parseAwakeableId(name).ok;
}

function nameOf({ name, called }: Step): string | undefined {
  return name || (called?.target ? `${called.target.service}/${called.target.handler}` : undefined);
}

function statusOf({ endMs, failure }: Step): string {
  if (endMs === undefined) return "open";
  return failure === undefined ? "succeeded" : "failed";
}
