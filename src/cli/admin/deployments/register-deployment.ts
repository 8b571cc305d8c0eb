import { type Command, Option } from "commander";
import { errorMessage } from "#base/error-message";
import { describeHandlerChanges } from "#core/api-types/handler-changes";
import {
  type DeploymentReply,
  formatMetadataReports,
  type RegisteredDeployment,
  type ServiceReply,
  scopeMetadataOf,
} from "#core/api-types/registry";
import type { ReleaseReply } from "#core/api-types/releases";
import { formatDependentCount } from "#core/api-types/replay-check";
import { type CommandRun, mutatingCommand, withAction } from "../../command.ts";
import { OperatorError, usageError } from "../../operator/operator-error.ts";
import { readDeployments, readServices, serviceKindOf } from "../registry.ts";
import {
  newReleaseBodyOf,
  type ReleaseFlags,
  withReleaseFlags,
} from "../releases/release-flags.ts";
import { describeReleaseState } from "../releases/release-words.ts";
import { describeReplay, replayOnNode, reportReplayOutcome } from "../replay-calls.ts";
import { noteOverridingSettings, reportExpiryForecasts } from "../services/service-expiry.ts";
import {
  APPLY_RULES_HELP,
  applyRulesOnly,
  cannotApplyRules,
  formatPlannedChanges,
  planWithRules,
  ruleFieldsOf,
} from "./apply-rules.ts";
import { readDeploymentDependents } from "./deployment-states.ts";
import { authFieldOf, type IdTokenFlags, withIdTokenFlags } from "./id-token-flags.ts";
import { readExtraHeaders, readPairs, repeated } from "./pair-flags.ts";

interface RegisterOptions extends ReleaseFlags, IdTokenFlags {
  readonly breaking?: true;
  readonly force?: true;
  readonly requireReplay?: true;
  readonly applyRules?: true;
  readonly assumeRoleArn?: string;
  readonly extraHeader?: readonly string[];
  readonly metadata?: readonly string[];
  readonly "useHttp1.1"?: true;
  readonly tunnelName?: string;
}

interface ServiceChange {
  readonly name: string;
  readonly type: string;
  readonly revision: number;
  readonly old_revision: number | undefined;
  readonly added: readonly string[];
  readonly removed: readonly string[];
  readonly kept: readonly string[];
}

export function registerDeploymentCommand(): Command {
  const command = mutatingCommand("register", "register a program that serves handlers")
    .aliases(["discover", "add"])
    .argument(
      "<address>",
      "such as http://localhost:9080 or 9080, as the nodes reach it; or a Lambda ARN",
    )
    .option(
      "--breaking",
      "also if a service would change its type, or a release has breaking changes",
    )
    .option(
      "--force",
      "also if the address is registered already; implies --breaking, except with a share",
    )
    .option("--require-replay", "only if the check of `stet replay` passes there")
    .option("--apply-rules", APPLY_RULES_HELP)
    .option("--use-http1.1", "for programs that do not speak HTTP/2")
    .option("--assume-role-arn <arn>", "role that the nodes assume to call a Lambda function")
    .option(
      "--extra-header <name=value>",
      "header for all requests to the deployment; repeatable",
      repeated,
    )
    .option(
      "--metadata <name=value>",
      "metadata to store with the deployment; repeatable",
      repeated,
    );
  withReleaseFlags(command);
  withIdTokenFlags(command).addOption(new Option("--tunnel-name <name>").hideHelp());
  return withAction<RegisterOptions>(command, register);
}

async function register(run: CommandRun<RegisterOptions>): Promise<0 | 1> {
  const { client, options } = run;
  const body = bodyOf(run);
  const [known, services] = await Promise.all([readDeployments(client), readServices(client)]);
  const plan = await planWithRules(run, body);
  const changes = plan.services.map((service) => compare(service, services));
  const present = known.find((each) => each.id === plan.id);
  const isGradual = body["release"] !== undefined;
  warnOfUnsignedAccess(run, plan);
  if (present !== undefined && options.force !== true) {
    const same = present.uri ? { ...body, use_http_11: present.http_version === "HTTP/1.1" } : body;
    const unregistered = isGradual ? undefined : await findUnregisteredChanges(run, same, plan);
    if (unregistered !== undefined) run.terminal.note(`Warning: ${unregistered}`);
    if (options.requireReplay === true && !(await passesReplay(run, same, present))) return 1;
    const hasRules = options.applyRules === true && (!isGradual || plan.release !== undefined);
    if (hasRules) return await applyRulesOnly(run, body, plan);
    const warnings = unregistered ? [...(plan.warnings ?? []), unregistered] : plan.warnings;
    return reportAlreadyRegistered(run, { ...plan, warnings }, isGradual);
  }
  if (isGradual && plan.release === undefined) throw notUpgraded("Nothing was registered");
  if (options.requireReplay === true && !(await passesReplay(run, body, present))) return 1;
  const ruleLines = formatPlannedChanges(plan);
  const list = () => [printChanges(changes, run), ...printInForce(plan), ...ruleLines].join("\n");
  await warnOfRemovedHandlers(run, changes);
  for (const service of plan.services) noteOverridingSettings(run, service);
  for (const warning of formatMetadataReports(plan.services).warnings) run.note(warning);
  if (!isGradual) noteUnconfined(run, plan.services, services);
  for (const note of plan.release?.notes ?? []) run.note(note);
  const superseded = isGradual ? [] : known.filter((each) => isSupersededBy(plan, each));
  for (const { id } of superseded)
    run.note(`Without a share, this ends the running release of ${id}, and takes all new calls`);
  const { expiry, warning } = await reportExpiryForecasts(run, plan.expiry);
  const share =
    plan.release?.state === "running" ? ` for ${plan.release.percent}% of new calls` : "";
  const when = warning && share && "At the promotion, ";
  const prompt = `${when}${warning}Register ${run.parameters[0]}${share}?`;
  if (!(await run.agreeTo({ ...plan, expiry, changes }, list, prompt))) return 0;
  const done = await client.call<RegisteredDeployment>("/deployments", { method: "POST", body });
  // Check again that the node supports gradual releases: behind a load balancer, a different node
  // may have handled the dry run.
  if (isGradual && done.release === undefined)
    throw notUpgraded(`${done.id} is registered without a share, and takes all new calls`);
  if (options.applyRules === true && done.rule_changes === undefined)
    throw cannotApplyRules(`${done.id} is registered without its rules`);
  warnOfUnsignedAccess(run, done, plan.warnings);
  const state = done.release === undefined ? "new calls go there" : describeStart(done.release);
  run.report({ ...done, expiry, changes }, `${done.id} is registered: ${state}`);
  if (done.release?.state === "running") run.note(`To follow it: stet releases wait ${done.id}`);
  return 0;
}

const COMPARISON_SECONDS = 3;

/**
 * Lets a node read the handlers at a registered address, and returns a warning if they have changed
 * or cannot be read. Neither is an error, since pipelines repeat a registration at any time.
 */
async function findUnregisteredChanges(
  { client }: CommandRun,
  body: object,
  registered: RegisteredDeployment,
): Promise<string | undefined> {
  const forced = { ...body, force: true, dry_run: true, apply_rules: false, rules: undefined };
  // The node would wait up to a minute for an app that is down.
  const signal = AbortSignal.timeout(COMPARISON_SECONDS * 1_000);
  try {
    const request = { method: "POST", body: forced, signal } as const;
    const served = await client.call<RegisteredDeployment>("/deployments", request);
    const changes = describeHandlerChanges(registered.services, served.services);
    return changes && `${changes}. To register them, add --force`;
  } catch (error) {
    const reason = signal.aborted
      ? `no answer within ${COMPARISON_SECONDS} s`
      : errorMessage(error);
    return `It is not known whether its handlers have changed: ${reason}`;
  }
}

/** Prints the node's warnings that are not yet `shown`, also with `--quiet`. */
function warnOfUnsignedAccess(
  { terminal }: CommandRun,
  { warnings = [] }: RegisteredDeployment,
  shown: readonly string[] = [],
): void {
  for (const text of warnings) if (!shown.includes(text)) terminal.note(`Warning: ${text}`);
}

/**
 * Warns about services that were confined to their own scope's streams, and that the new deployment
 * would let use those of other scopes. A gradual release already includes this warning in its
 * notes.
 */
function noteUnconfined(
  run: CommandRun,
  planned: readonly ServiceReply[],
  known: readonly ServiceReply[],
) {
  const isConfined = (service: ServiceReply | undefined) =>
    scopeMetadataOf(service)?.includes("confined") === true;
  for (const { name } of planned.filter((each) => !isConfined(each))) {
    if (!isConfined(known.find((each) => each.name === name))) continue;
    run.note(`Warning: ${name} is no longer confined, so it can use the streams of other scopes`);
  }
}

function describeStart(release: ReleaseReply): string {
  if (release.state !== "promoted") return describeReleaseState(release);
  return "no other deployment has its services, so all new calls go there";
}

function reportAlreadyRegistered(
  run: CommandRun,
  known: RegisteredDeployment,
  isGradual: boolean,
): 0 {
  const { id, release } = known;
  if (isGradual && release === undefined) {
    const text = `${id} is registered already, without a share: nothing changes`;
    const advice = "A release needs an address of its own, so that the old code stays where it is";
    throw new OperatorError("RELEASE_INCOMPATIBLE", text, { advice });
  }
  run.report({ ...known, changes: [] }, `${id} is registered already: nothing changes`);
  for (const warning of formatMetadataReports(known.services).warnings) run.note(warning);
  if (release?.state === "running") {
    run.note(`Its release is running: ${describeReleaseState(release)}`);
    run.note(`To change that: stet releases set ${id}`);
  } else if (isGradual) run.note("Its release has ended with a promotion");
  else run.note("After a deploy in place, add --force: Stet then takes over all changed settings");
  return 0;
}

/** Builds the error for a node of an earlier version, which ignores the field `release`. */
function notUpgraded(outcome: string): OperatorError {
  const text = `${outcome}: this node cannot send a share of calls to a deployment`;
  return new OperatorError("NOT_SUPPORTED", text, { exitCode: 2, advice: "Upgrade all nodes" });
}

function isSupersededBy(plan: RegisteredDeployment, { release, services }: DeploymentReply) {
  const names = plan.services.map(({ name }) => name);
  return release?.state === "running" && services.some(({ name }) => names.includes(name));
}

/**
 * Lets a node replay recorded calls against the new deployment. Returns whether all passed, and
 * prints the failures. At the address of a `present` deployment, only unfinished calls count.
 */
async function passesReplay(
  run: CommandRun<RegisterOptions>,
  { uri, use_http_11, arn, assume_role_arn, additional_headers, auth }: Record<string, unknown>,
  present: DeploymentReply | undefined,
): Promise<boolean> {
  const code = { uri, use_http_11, arn, assume_role_arn, additional_headers, auth };
  const { applyRules, force } = run.options;
  const setsSchedules = applyRules && (force || present === undefined);
  // Nodes of earlier versions refuse the field, and have no declared schedules.
  const keeps = !setsSchedules && (await hasDeclaredSchedules(run));
  const report = await replayOnNode(run, {
    ...code,
    ...(keeps && { keep_schedules: true }),
  });
  if (reportReplayOutcome(run, report)) return true;
  run.show(describeReplay(run, report));
  run.note("Not registered");
  if (keeps && report.handlers.some((it) => it.problems.some(({ kind }) => kind === "schedule")))
    run.note("A deploy with --apply-rules deletes the schedules that the code no longer declares");
  if (present !== undefined) {
    run.note(
      `The calls of ${present.id} reach this code all the same: put the old code back. To check ` +
        "code before it replaces the old: " +
        `stet replay --deployment NEW_URL --replaces ${present.id}`,
    );
  }
  return false;
}

async function hasDeclaredSchedules({ client }: CommandRun): Promise<boolean> {
  const report = await readDeploymentDependents({ client, note: () => {} });
  return report?.needs.some((need) => need.is_declared) ?? false;
}

/**
 * Warns about removed handlers that are still needed. Their callers fail later, or keep the old
 * deployment in use.
 */
async function warnOfRemovedHandlers(
  run: CommandRun<RegisterOptions>,
  changes: readonly ServiceChange[],
): Promise<void> {
  const gone = new Set(
    changes.flatMap(({ name, removed }) => removed.map((each) => `${name}/${each}`)),
  );
  if (gone.size === 0) return;
  // This check is only advisory, so its failure does not stop the registration.
  const report = await readDeploymentDependents(run).catch((error: Error) => {
    run.note(`It is not known what needs the handlers that are gone then: ${error.message}`);
  });
  for (const { kind, service, handler, count, example, is_declared } of report?.needs ?? []) {
    const name = `${service}/${handler}`;
    if (!gone.has(name) || (is_declared && run.options.applyRules)) continue;
    run.note(
      `${name} is gone then, but needed by ${formatDependentCount(kind, count)} such as ${example}`,
    );
  }
}

function bodyOf({ options, parameters }: CommandRun<RegisterOptions>): Record<string, unknown> {
  const [address = ""] = parameters;
  if (options.tunnelName !== undefined) {
    throw usageError("Tunnels belong to Restate Cloud; `stet connect` reaches what nodes cannot");
  }
  const isLambda = address.startsWith("arn:");
  if (!isLambda && options.assumeRoleArn !== undefined) {
    throw usageError("--assume-role-arn is for Lambda functions: give the ARN of one as address");
  }
  const endpoint = isLambda
    ? { arn: address, assume_role_arn: options.assumeRoleArn }
    : { uri: urlOf(address), use_http_11: options["useHttp1.1"] === true };
  const metadata = readPairs("--metadata", options.metadata);
  const release = newReleaseBodyOf(options);
  return {
    ...endpoint,
    auth: authFieldOf(options),
    additional_headers: readExtraHeaders(options.extraHeader) ?? null,
    breaking: options.breaking === true,
    force: options.force === true,
    ...(metadata === undefined ? {} : { metadata }),
    release,
    ...ruleFieldsOf(options.applyRules === true),
  };
}

/** Expands an address to a URL. A bare port means localhost, and the default scheme is http. */
function urlOf(address: string): string {
  if (/^\d+$/.test(address)) return `http://localhost:${address}`;
  return /^[\w+-]+:\/\//.test(address) ? address : `http://${address}`;
}

function compare(service: ServiceReply, services: readonly ServiceReply[]): ServiceChange {
  const old = services.find((each) => each.name === service.name);
  const before = (old?.handlers ?? []).map((handler) => handler.name);
  const after = service.handlers.map((handler) => handler.name);
  return {
    name: service.name,
    type: serviceKindOf(service),
    revision: service.revision,
    old_revision: old?.revision,
    added: after.filter((name) => !before.includes(name)),
    removed: before.filter((name) => !after.includes(name)),
    kept: after.filter((name) => before.includes(name)),
  };
}

/**
 * Returns lines that list the settings which the new deployment declares in its service metadata.
 * In a gradual release, they take effect only at the promotion; until then the old deployment's
 * settings apply.
 */
function printInForce({ services, release }: RegisteredDeployment): readonly string[] {
  const { inForce } = formatMetadataReports(services);
  const heading = release?.state === "running" ? ["From the promotion on:"] : [];
  return inForce.length === 0 ? [] : ["", ...heading, ...inForce, ""];
}

function printChanges(changes: readonly ServiceChange[], { table }: CommandRun): string {
  return table(
    ["SERVICE", "TYPE", "REVISION", "HANDLERS"],
    changes.map(({ name, type, old_revision: old, revision, ...handlers }) => [
      name,
      type,
      old === undefined ? `${revision}, new` : `${old} → ${revision}`,
      [
        ...handlers.removed.map((each) => `-${each}`),
        ...handlers.added.map((each) => `+${each}`),
        ...handlers.kept,
      ].join(" "),
    ]),
  );
}
