/**
 * Prepares a deploy in place that removes or renames a scheduled handler. A call that came due
 * during that deploy would have no code to run on, and would fail the checks of later deploys.
 */
import type { Command } from "commander";
import { escapeLine } from "#base/display-text";
import { urlPath } from "#base/url-path";
import type { RegisteredDeployment, ServiceReply } from "#core/api-types/registry";
import { CODE_SCHEDULE_SET, DRAINED_HEADER, type ScheduleReply } from "#core/api-types/schedules";
import { type CommandRun, mutatingCommand, withAction } from "../../command.ts";
import { notFound, OperatorError } from "../../operator/operator-error.ts";
import { parseTimeoutMs } from "../../operator/operator-values.ts";
import { readExtraHeaders, repeated } from "../deployments/pair-flags.ts";
import { readDeployment, readServices } from "../registry.ts";
import { findDeploymentAt } from "../replay-calls.ts";
import { readSchedules, SCHEDULES_PATH, sendScheduleRequest } from "./read-schedules.ts";

interface DrainOptions {
  readonly deployment: string;
  readonly replaces: string;
  readonly wait: string;
  readonly extraHeader?: readonly string[];
}

const POLL_MS = 250;

const pathOf = (name: string) => SCHEDULES_PATH + urlPath`/${name}`;

export function drainSchedulesCommand(): Command {
  const command = mutatingCommand(
    "drain",
    "stop declared schedules whose handlers new code lacks, until the next registration",
  )
    .requiredOption("--deployment <url>", "URL of the new code, which need not be registered")
    .requiredOption("--replaces <url>", "URL or id of the deployment that it will replace in place")
    .option("--wait <duration>", "how long to wait for their running calls", "5m")
    .option("--extra-header <name=value>", "header for the new code; repeatable", repeated);
  return withAction<DrainOptions>(command, async (run) => {
    const waitMs = parseTimeoutMs(run.options.wait);
    const leaving = await findLeaving(run);
    const schedules = leaving.map(({ name }) => name);
    if (leaving.length === 0) {
      run.report({ schedules }, "No declared schedule loses its handler");
      return;
    }
    const rows = leaving.map(({ name, definition }) => [name, definition.call]);
    const plan = () => run.table(["SCHEDULE", "HANDLER THAT IS GONE"], rows);
    if (!(await run.agreeTo({ schedules }, plan, "Stop them until the next registration?"))) return;
    for (const schedule of leaving) await stop(run, schedule);
    const deadlineMs = run.environment.monotonicMs() + waitMs;
    for (const name of schedules) await awaitCalls(run, name, deadlineMs);
    run.report(
      { schedules },
      'Their calls have ended, and "stet replay" checks those that they have started. ' +
        "Register new or old code with --apply-rules",
    );
  });
}

/** Finds the declared schedules that call the old deployment, at a handler that the new lacks. */
async function findLeaving(run: CommandRun<DrainOptions>): Promise<readonly ScheduleReply[]> {
  const { client, options } = run;
  const { deployment: uri, replaces } = options;
  const id = URL.canParse(replaces) ? await findDeploymentAt(client, replaces) : replaces;
  if (id === undefined) {
    const advice = 'Give --replaces an address or id that "stet deployments list" shows';
    throw notFound(`No deployment is registered at "${replaces}"`, advice);
  }
  const old = await readDeployment(client, id);
  const served = (await readServices(client)).filter(({ deployment_id }) => deployment_id === id);
  const own = (await readSchedules(client)).filter(
    ({ definition: { set, call } }) => set === CODE_SCHEDULE_SET && hasHandler(served, call),
  );
  if (own.length === 0) return [];
  const body = {
    uri,
    use_http_11: old.http_version === "HTTP/1.1",
    additional_headers: readExtraHeaders(options.extraHeader),
    force: true,
    dry_run: true,
    apply_rules: false,
  };
  const next = await client.call<RegisteredDeployment>("/deployments", { method: "POST", body });
  return own.filter(({ definition }) => !hasHandler(next.services, definition.call));
}

function hasHandler(services: readonly ServiceReply[], call: string): boolean {
  const path = call.split("/").map(decodeURIComponent);
  const handlers = services.find(({ name }) => name === path[0])?.handlers ?? [];
  return handlers.some(({ name }) => name === path.at(-1));
}

/** Ends a schedule at the time of its last change, since this machine's clock may be wrong. */
async function stop({ client }: CommandRun, schedule: ScheduleReply): Promise<void> {
  const { name, next, definition, revision, modified_at: end } = schedule;
  if (next === null) return;
  const headers = { ...definition.headers, [DRAINED_HEADER]: next };
  const body = { ...definition, headers, start: undefined, end };
  await sendScheduleRequest(client, pathOf(name), { method: "PUT", query: { revision }, body });
}

async function awaitCalls(run: CommandRun, name: string, deadlineMs: number): Promise<void> {
  const { client, environment, terminal } = run;
  for (;;) {
    const schedule = await sendScheduleRequest(client, pathOf(name));
    const { next, running, waiting, backfill, paused_at } = schedule;
    const hasMore = paused_at === null && (next ?? backfill ?? waiting[0]) !== undefined;
    if (running.length === 0 && !hasMore) break;
    const call = escapeLine(`${running[0]?.invocation_id ?? "a call"} of the schedule ${name}`);
    if (environment.monotonicMs() >= deadlineMs) {
      const advice =
        "Wait longer with --wait, or cancel the call. To give up, register the old code with " +
        "--apply-rules, which starts the schedules again";
      throw new OperatorError("SCHEDULE_CONFLICT", `Still waiting for ${call}`, { advice });
    }
    terminal.status(`Waiting for ${call}`);
    await environment.pause(POLL_MS);
  }
  terminal.status("");
}
