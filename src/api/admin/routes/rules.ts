import { z } from "zod";
import type { ImpliedRules } from "#core/api-types/rules";
import type { PausedQueues } from "#core/api-types/server";
import { ServerError } from "#core/errors/index";
import { findPermitUnitProblem } from "#core/model/flow/flow-metadata";
import { printRate } from "#core/model/flow/rate-text";
import { CONCURRENCY_MAX } from "#core/model/flow/rule-limits";
import { findRulePatternProblem, toStoredRulePattern } from "#core/model/flow/rule-pattern";
import { type PartialRuleLimits, parseQueueNumber, UNLIMITED_CONCURRENCY } from "#core/model/index";
import {
  type FlowRule,
  findPatternProblem,
  type RuleRegistry,
  type SchemaRegistry,
  ServiceMetadataReports,
  servingRevisions,
} from "#runtime/schema/index";
import type { RuleDeclaration } from "#runtime/schema/rule-sets";
import { appRules, impliedRules } from "#runtime/schema/service-flow";
import { mergeDeclaredRules } from "#runtime/schema/service-rules";
import { invalidField } from "../admin-error.ts";
import { queryBooleanSchema } from "../request-body.ts";
import { createRouteBuilder, type RouteReply } from "../route.ts";
import { describeValue, wrongTypeMessage } from "../shape-problem.ts";

export interface RuleServices {
  readonly rules: RuleRegistry;
  /**
   * Waits until all partitions have applied the current flow-control rules. Returns the ids of the
   * partitions that still lag at the timeout.
   */
  readonly awaitLimits: (timeoutMs: number) => Promise<readonly number[]>;
}

type Services = RuleServices & { readonly registry: SchemaRegistry };

const route = createRouteBuilder<Services>();

/**
 * Time that a change of flow-control rules waits for all partitions to apply it. It is shorter than
 * the CLI's request timeout.
 */
const FOLLOW_WAIT_MS = 8_000;
/**
 * The shorter wait for partitions to apply a rule change, for requests that succeed even if it
 * times out. Their clients expect success once the rule is stored.
 */
const BRIEF_FOLLOW_WAIT_MS = 2_000;
const SET_NAME = /^[^\p{C}]{1,200}$/u;
const PERMIT_UNITS_MAX = 32;
const QUEUE_ID_LENGTH = "vq_1".length + 11 + 22;
const about = { subject: "rules", tag: "limits" } as const;

const checkedBy = (findProblem: (pattern: string) => string | undefined) =>
  z.string().superRefine((pattern, context) => {
    const problem = findProblem(pattern);
    if (problem !== undefined) context.addIssue({ code: "custom", message: problem });
  });

/**
 * Schema of a flow-control rule's pattern on Restate's routes, which refuse a segment that is not a
 * valid scope or limit key. Stet's own routes accept such a segment, and store its hash.
 */
const patternSchema = checkedBy(findPatternProblem);
const writtenPatternSchema = checkedBy(findRulePatternProblem);

const concurrencySchema = z
  .number({ error: (issue) => wrongTypeMessage(issue.input, "a nonzero u32") })
  .refine((count) => Number.isInteger(count) && count >= 1 && count <= CONCURRENCY_MAX, {
    error: ({ input }) =>
      Number.isInteger(input)
        ? `invalid value: ${describeValue(input)}, expected a nonzero u32`
        : wrongTypeMessage(input, "a nonzero u32"),
  });

const preconditionSchema = z
  .discriminatedUnion("type", [
    z.object({ type: z.literal("none") }),
    z.object({ type: z.literal("does_not_exist") }),
    z.object({ type: z.literal("matches"), version: z.int().min(0) }),
  ])
  .default({ type: "none" });

const texts = (meaning: string) => z.array(z.string()).nullish().describe(meaning);

/**
 * Schema of a flow-control rule's limits. The rule registry validates the values, since it also has
 * the stored fields that a request leaves out.
 */
const limitsSchema = z
  .object({
    concurrency: concurrencySchema.nullish(),
    rates: texts("Starts in any span of time, such as 500/1m or 200000tokens/1m"),
    burst: texts("How much of a rate may start in a burst, such as 50 or 20000tokens"),
    budgets: texts("Use in a calendar hour, day or month, such as 5000000tokens/1d"),
    time_zone: z.string().nullish().describe("Time zone of the budgets; UTC by default"),
    weight: z.number().nullish().describe("Share of turns among sibling keys; 1 by default"),
    max_waiting: z.number().nullish().describe("Calls that may wait"),
    drop: z
      .enum(["newest", "oldest"])
      .nullish()
      .describe("Which call is refused beyond max_waiting"),
    max_wait: z.string().nullish().describe("How long a call may wait, such as 30s"),
    when_spent: z
      .enum(["wait", "refuse"])
      .nullish()
      .describe("What calls do when a budget is spent"),
    hold: z.enum(["running", "until-end"]).nullish().describe("How long a call keeps its slot"),
    back_off_on: texts(
      "Words in the error of an attempt that make all calls back off, such as 429",
    ),
  })
  .describe(
    "Without concurrency, any number may run. Other fields stay unless given; null removes one",
  );

const ruleSchema = z.object({
  pattern: patternSchema,
  limits: limitsSchema.default({}),
  permit_units: z
    .array(checkedBy(findPermitUnitProblem))
    .max(PERMIT_UNITS_MAX)
    .nullish()
    .describe(
      "Says that permits use the rule, and in which units. Stays unless given; null removes it",
    ),
  description: z.string().nullish(),
  disabled: z.boolean().default(false),
  precondition: preconditionSchema,
});

const writtenRuleSchema = ruleSchema.extend({ pattern: writtenPatternSchema });

/** Returns the pattern to store and, if that differs from the input, the input text for display. */
function readPattern(text: string): Pick<FlowRule, "pattern" | "written"> {
  const pattern = toStoredRulePattern(text);
  return { pattern, written: pattern === text ? undefined : text };
}

async function writeRules(
  body: readonly z.output<typeof ruleSchema>[],
  { rules, registry, awaitLimits }: Services,
  isDryRun = false,
): Promise<RouteReply> {
  const writes = body.map(({ limits, precondition, ...rule }) => ({
    ...readRule({ ...rule, ...limits }),
    precondition:
      precondition.type === "does_not_exist"
        ? ({ kind: "does-not-exist" } as const)
        : precondition.type === "matches"
          ? ({ kind: "matches", version: precondition.version } as const)
          : ({ kind: "none" } as const),
  }));
  const written = await rules.put(writes, { isDryRun });
  const namesFlow = writes.some(({ flow }) => Object.keys(flow).length > 0);
  if (!isDryRun) {
    await (namesFlow ? requireRulesApplied(awaitLimits) : awaitLimits(BRIEF_FOLLOW_WAIT_MS));
  }
  const all = new Map([...rules.view().rules, ...written].map((rule) => [rule.pattern, rule]));
  const warnings = new ServiceMetadataReports(registry.view(), [...all.values()]).ofRules(written);
  const json = written.map((rule) => ({ ...ruleBody(rule), warnings: warnings.get(rule.pattern) }));
  return { status: 200, json };
}

const writing = {
  ...about,
  method: "PUT",
  access: "change",
  replies: { 200: "The rules as they are now, in the order of the request, with their warnings" },
  errors: [400, 409, 422, 503],
  bodySize: "lists",
} as const;

const putRules = route({
  ...writing,
  path: "/limits/rules",
  operationId: "upsert_rules",
  summary: "Add or replace flow-control rules, all or none",
  body: z.array(ruleSchema),
  records: ({ body }) => ({ target: [body.map(({ pattern }) => pattern)] }),
  handle: ({ body }, services) => writeRules(body, services),
});

const putWrittenRules = route({
  ...writing,
  path: "/stet/rules",
  operationId: "put_rules",
  summary: "Add or replace rules whose patterns may have any text, such as mail/ada@example.com",
  query: z.object({ dry_run: queryBooleanSchema().describe("Only tell what the rules would be") }),
  body: z.array(writtenRuleSchema),
  dryRun: { in: "query", as: "dry_run" },
  records: ({ body }) => ({ target: [body.map(({ pattern }) => pattern)] }),
  handle: ({ body, query }, services) => writeRules(body, services, query.dry_run === true),
});

export const PUT_RULES_OPERATION = putWrittenRules.operation;

/** Schema of the rules of a rules file. */
export const ruleListSchema = z.array(
  z.strictObject({
    ...writtenRuleSchema.pick({
      pattern: true,
      permit_units: true,
      description: true,
      disabled: true,
    }).shape,
    ...limitsSchema.shape,
  }),
);

export function readRuleList(list: z.output<typeof ruleListSchema>): readonly RuleDeclaration[] {
  return list.map(readRule);
}

function readRule(rule: z.output<typeof ruleListSchema>[number]) {
  const { pattern, concurrency, description, disabled, permit_units: permitUnits, ...flow } = rule;
  return {
    ...readPattern(pattern),
    concurrency: concurrency ?? undefined,
    flow,
    permitUnits,
    description: description ?? undefined,
    disabled,
  };
}

const putRuleSet = route({
  ...about,
  method: "PUT",
  path: "/stet/rule-sets/{set}",
  operationId: "put_rule_set",
  access: "change",
  summary: "Create and change the rules of a set as declared, and delete the others of the set",
  refusesBodyIn: "json",
  query: z.object({
    dry_run: queryBooleanSchema().describe("Only tell what would change"),
    replace: queryBooleanSchema().describe(
      "Also take rules from other sets, and delete all of this one if none is declared",
    ),
    with_declared: queryBooleanSchema().describe(
      "For all other patterns, make the set stet.rules equal to the rules that services declare",
    ),
  }),
  body: z.strictObject({ rules: ruleListSchema }),
  replies: { 200: "What was done to each rule, or would be, and warnings about all limits" },
  errors: [400, 409, 422, 503],
  bodySize: "lists",
  dryRun: { in: "query", as: "dry_run" },
  records: ({ body, query }) => ({
    target: [body.rules.map(({ pattern }) => pattern)],
    replace: query.replace,
    with_declared: query.with_declared,
  }),

  async handle({ params, query, body }, { rules, registry, awaitLimits }) {
    const { set: name = "" } = params;
    if (!SET_NAME.test(name)) throw invalidField("set", "a name has 1 to 200 printable characters");
    const isDryRun = query.dry_run === true;
    const ofCode = query.with_declared
      ? mergeDeclaredRules(servingRevisions(await registry.latest()))
      : undefined;
    const isReplacing = query.replace === true;
    const set = { name, rules: readRuleList(body.rules), ofCode, isReplacing };
    const { document: ruleList, changes } = await rules.apply(set, { isDryRun });
    if (!isDryRun) await requireRulesApplied(awaitLimits);
    const warnings = new ServiceMetadataReports(registry.view(), ruleList.rules).ofAllRules();
    return { status: 200, json: { changes, warnings } };
  },
});

/**
 * Waits until all partitions have applied the current flow-control rules.
 * @throws ServerError `PARTITION_UNAVAILABLE` if a partition has not applied them in time
 */
export async function requireRulesApplied(awaitLimits: RuleServices["awaitLimits"]): Promise<void> {
  const [partitionId] = await awaitLimits(FOLLOW_WAIT_MS);
  if (partitionId === undefined) return;
  const text = `The change is stored, but partition ${partitionId} does not follow it yet`;
  throw new ServerError("PARTITION_UNAVAILABLE", text);
}

function ruleBody(rule: FlowRule): Readonly<Record<string, unknown>> {
  return {
    pattern: rule.pattern,
    written: rule.written,
    limits: { concurrency: rule.concurrency, ...rule.flow } satisfies PartialRuleLimits,
    permit_units: rule.permitUnits,
    description: rule.description,
    disabled: rule.disabled,
    version: rule.version,
    last_modified_millis_since_epoch: rule.lastModifiedMs,
  };
}

const deleteRules = [
  {
    path: "/limits/rules/bulk-delete",
    operationId: "delete_rules",
    summary: "Delete flow-control rules, all or none",
    pattern: patternSchema,
  },
  {
    path: "/stet/rules/bulk-delete",
    operationId: "delete_written_rules",
    summary: "Delete rules whose patterns may have any text, all or none",
    pattern: writtenPatternSchema,
  },
].map(({ pattern, ...names }) =>
  route({
    ...about,
    ...names,
    method: "POST",
    access: "change",
    body: z.array(z.object({ pattern, expected_version: z.int().min(0).nullish() })),
    replies: { 200: "The patterns that were removed" },
    errors: [409, 422],
    bodySize: "lists",
    records: ({ body }) => ({ target: [body.map(({ pattern }) => pattern)] }),

    async handle({ body }, { rules, awaitLimits }) {
      const deletions = body.map(({ pattern, expected_version: version }) => ({
        pattern: toStoredRulePattern(pattern),
        expectedVersion: version ?? undefined,
      }));
      const texts = new Map(body.map(({ pattern }) => [toStoredRulePattern(pattern), pattern]));
      const deleted = await rules.delete(deletions);
      await awaitLimits(BRIEF_FOLLOW_WAIT_MS);
      return { status: 200, json: deleted.map((each) => texts.get(each)) };
    },
  }),
);

const listImpliedRules = route({
  ...about,
  method: "GET",
  path: "/stet/implied-rules",
  operationId: "list_implied_rules",
  access: "read",
  summary: "List the limits of stet.concurrency, stet.rate and apps that no rule replaces",
  replies: { 200: "Each with the pattern of the rule that would replace it" },
  records: "nothing",

  async handle(_request, { rules, registry }) {
    const taken = new Set(rules.view().rules.map(({ pattern }) => pattern));
    const schema = registry.view();
    const ofApps = appRules(schema.appBounds).filter(({ pattern }) => !pattern.endsWith("/*"));
    const implied = [...impliedRules(schema.callableServices()), ...ofApps]
      .filter(({ pattern }) => !taken.has(pattern))
      .map(({ pattern, concurrency, flow }) => ({
        pattern,
        concurrency: concurrency === UNLIMITED_CONCURRENCY ? undefined : concurrency,
        ...(flow?.rates[0] && { rates: flow.rates.map(printRate) }),
      }));
    return { status: 200, json: { rules: implied } satisfies ImpliedRules };
  },
});

const listPausedQueues = route({
  ...about,
  method: "GET",
  path: "/stet/vqueues",
  operationId: "list_paused_vqueues",
  access: "read",
  summary: "List the paused queues; SQL has the others",
  replies: { 200: "Their ids" },
  records: "nothing",

  async handle(_request, { rules }) {
    return { status: 200, json: { paused: rules.view().pausedQueues } satisfies PausedQueues };
  },
});

const changeQueue = (["pause", "resume"] as const).map((verb) =>
  route({
    ...about,
    method: "POST",
    path: `/vqueues/{vqueue_id}/${verb}`,
    operationId: `${verb}_vqueue`,
    access: "change",
    summary:
      verb === "pause"
        ? "Pause a queue: waiting calls do not start, running ones continue"
        : "Resume a queue",
    replies: { 202: "Recorded; partitions hear of it in a moment" },
    errors: [400, 409, 503],
    records: "path",

    async handle({ params }, { rules }) {
      const id = params["vqueue_id"] ?? "";
      const isShort = id.startsWith("vq_1") && id.length !== QUEUE_ID_LENGTH;
      if (isShort) throw invalidField("vqueue_id", "bad length");
      if (parseQueueNumber(id) === undefined) throw invalidField("vqueue_id", "bad format");
      await rules.setPaused(id, verb === "pause");
      return { status: 202 };
    },
  }),
);

export const ruleRoutes = [
  putRules,
  putWrittenRules,
  putRuleSet,
  ...deleteRules,
  listImpliedRules,
  ...changeQueue,
  listPausedQueues,
];
