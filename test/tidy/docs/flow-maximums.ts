import type { Limit } from "./maximum-values.ts";

export const FLOW_CONTROL: readonly Limit[] = [
  ["rules", ["src/runtime/schema/rule-document.ts", "RULES_MAX"], "RULE_BOOK_FULL"],
  [
    "rules in the `stet.rules` of one service",
    ["src/core/model/flow/declared-rules.ts", "DECLARED_RULES_MAX"],
    "the registration is refused",
  ],
  [
    "rules in the `stet.rules` of one service",
    ["src/core/model/flow/declared-rules.ts", "DECLARED_RULES_BYTES_MAX"],
    "the registration is refused",
  ],
  [
    "schedules in the `stet.schedule` of one handler",
    ["src/api/admin/schedules/read-declared.ts", "DECLARED_SCHEDULES_MAX"],
    "`--apply-rules` refuses the registration",
  ],
  [
    "schedules in the `stet.schedule` of one handler",
    ["src/api/admin/schedules/read-declared.ts", "DECLARED_SCHEDULES_BYTES_MAX"],
    "`--apply-rules` refuses the registration",
  ],
  [
    "budgets with a time zone, in all rules",
    ["src/runtime/schema/rule-document.ts", "ZONED_BUDGETS_MAX"],
    "RULE_BOOK_FULL",
  ],
  [
    "rates, budgets or words for backing off in one rule",
    ["src/core/model/flow/flow-settings.ts", "FLOW_LIST_MAX"],
    "the rule is refused",
  ],
  [
    "count of a rate or budget",
    ["src/core/model/flow/rate-text.ts", "FLOW_COUNT_MAX"],
    "the rule is refused",
  ],
  ["weight", ["src/core/model/flow/flow-settings.ts", "WEIGHT_MAX"], "the rule is refused"],
  ["parts of a limit", ["src/core/model/flow/flow-metadata.ts", "LIMIT_COMPONENTS_MAX"], "refused"],
  ["units in a cost", ["src/core/model/flow/flow-metadata.ts", "COST_UNITS_MAX"], "refused"],
  [
    "characters of a template",
    ["src/core/model/flow/call-template.ts", "TEMPLATE_LENGTH_MAX"],
    "refused",
  ],
  [
    "concurrent permits of one invocation",
    ["src/core/state-machine/flow-control/permits.ts", "PERMITS_MAX"],
    "`acquire` fails with 429",
  ],
  [
    "parameter of `acquire`, `release` or `budgets`",
    ["src/runtime/invoker/limits/permit-request.ts", "PARAMETER_BYTES_MAX"],
    "it fails with 400",
  ],
  [
    "time for which errors close a level",
    ["src/core/state-machine/flow-control/coordinator/back-off.ts", "DELAY_MS_MAX"],
    "another call may try",
  ],
  [
    "delay that a back-off error asks for its call",
    ["src/runtime/invoker/limits/unbilled-failures.ts", "RETRY_AFTER_MS_MAX"],
    "the delay is shortened",
  ],
];
