import type { Rule } from "#runtime/schema/index";
import { columnsOf, table } from "../table.ts";

export const sysRules = table<Rule>({
  name: "sys_rules",
  description: "Rules for how many calls run at a time",
  columns: columnsOf([
    ["text pattern", "Scopes and limit keys to which it applies", "pattern"],
    ["uint32 concurrency", "Calls that may run at a time; null for any number", "concurrency"],
    ["text description", "Description by its author", "description"],
    ["boolean disabled", "Whether it is switched off", "disabled"],
    ["uint32 version", "Grows with each change that matters", "version"],
    ["timestamp last_modified", "When it was changed", "lastModifiedMs"],
  ]),
  pushed: {},
  scan: ({ rules }) => [rules().rules],
});
