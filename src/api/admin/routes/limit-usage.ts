import { z } from "zod";
import type { LevelUse, LimitUsage, RuleHistory } from "#core/api-types/limits";
import { formatTime } from "#core/model/index";
import { hashPattern } from "#core/model/rule-pattern";
import { findSharedLimits } from "#runtime/calls/shared-limits";
import { HISTORY_STEP_MS, RuleUses } from "#runtime/partition/index";
import { seesLimit } from "#security/permissions/rule-limits";
import { viewOf } from "#security/permissions/view";
import type { AdminServices } from "../admin-services.ts";
import { routeWith } from "../route.ts";

export interface LimitUsageServices {
  readonly limitUsage: {
    levels(): AsyncIterable<readonly LevelUse[]>;
    history(): Promise<readonly RuleHistory[]>;
  };
}

const LEVELS_MAX = 1_000;

export const viewLimitUsage = routeWith<AdminServices & LimitUsageServices>()({
  method: "GET",
  path: "/stet/limits/usage",
  operationId: "view_limit_usage",
  access: "read",
  subject: "rules",
  keepsLimits: true,
  tag: "limits",
  summary: "Get what each rule has in use of slots, rates and budgets, and how many calls wait",
  query: z.object({
    rule: z.string().optional().describe("Only the rule with this pattern"),
    levels: z.coerce
      .number()
      .int()
      .min(0)
      .max(LEVELS_MAX)
      .default(10)
      .describe("How many of the busiest levels of each rule to list"),
  }),
  replies: { 200: "The rules that are in use, with their last 15 minutes" },
  errors: [400, 503],
  records: "nothing",

  async handle({ query, identity, signal }, { limitUsage, registry, rules, clock }) {
    const { limits } = viewOf(identity);
    const isShared = limits && findSharedLimits(registry.view());
    const isSeen = (path: string) => isShared === undefined || seesLimit(limits, path, isShared);
    const asked = query.rule && hashPattern(query.rule);
    const isAsked = (pattern: string | null) => (asked ?? pattern) === pattern;
    const uses = new RuleUses(query.levels);
    for await (const page of limitUsage.levels()) {
      if (signal.aborted) break;
      uses.add(page.filter(({ rule, path }) => isAsked(rule) && isSeen(path)));
    }
    const history = await limitUsage.history();
    // The texts name users, who may belong to another tenant than a token with limits does.
    const named = limits === undefined ? rules.view().rules : [];
    const texts = new Map(named.map(({ pattern, written }) => [pattern, written]));
    const usage: LimitUsage = {
      as_of: formatTime(Math.floor(clock.nowMs())),
      rules: uses.all.map((use) => ({ ...use, written: texts.get(use.pattern) })),
      history: history.filter(({ pattern }) => isAsked(pattern) && isSeen(pattern)),
      history_step_ms: HISTORY_STEP_MS,
    };
    return { status: 200, json: usage };
  },
});
