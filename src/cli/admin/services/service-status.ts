import { type Command, Option } from "commander";
import type { InvocationSummary } from "#core/api-types/lists";
import type { ServiceReply } from "#core/api-types/registry";
import { UNFINISHED_STATES } from "#core/filter-words/index";
import { serviceInstanceKeyOf } from "#core/model/index";
import { type CommandRun, watchableCommand, withAction } from "../../command.ts";
import { parseCount } from "../../operator/operator-values.ts";
import { INVOCATION_COLUMNS, type InvocationRow } from "../invocations/invocation-row.ts";
import {
  displayStateOfSqlStatus,
  explainInvocations,
  fetchLockHolderStateLookup,
  findLockHolders,
} from "../invocations/reasons.ts";
import { readService, readServices, serviceKindOf } from "../registry.ts";
import { tableWithScopes } from "../scope-option.ts";
import { sqlLiteral, sqlOneOf } from "../sql-text.ts";

interface StatusOptions {
  readonly lockedKeysLimit: string;
  readonly sampleInvocationsLimit: string;
}

interface CountRow {
  readonly service: string;
  readonly handler: string;
  readonly status: string;
  readonly count: number;
  readonly since: string;
  readonly oldest: string;
}

interface KeyRow {
  readonly service: string;
  readonly key: string;
  readonly scope?: string;
  readonly waiting: number;
  readonly since: string;
}

export function serviceStatusCommand(): Command {
  const command = watchableCommand(
    "status",
    "show the load of services, and which calls wait for which",
  )
    .argument("[service]", "all if left out")
    .option("--locked-keys-limit <count>", "number of keys with queues to show", "5")
    .option("--sample-invocations-limit <count>", "number of calls to show of one service", "5")
    .addOption(new Option("--locked-key-held-threshold-second <seconds>").hideHelp());
  return withAction<StatusOptions>(command, showStatus);
}

async function showStatus(run: CommandRun<StatusOptions>): Promise<0> {
  const { client, parameters, options } = run;
  const [name] = parameters;
  const services =
    name === undefined ? await readServices(client) : [await readService(client, name)];
  const samples = parseCount(options.sampleInvocationsLimit, { min: 0, name: "limit" });
  const keysMax = parseCount(options.lockedKeysLimit, { min: 0, name: "limit" });
  const [counts, keys, recent] = await Promise.all([
    countInvocations(run, name),
    findBusyKeys(run, name, keysMax),
    name === undefined || samples === 0 ? [] : findRecent(run, name, samples),
  ]);
  const [explained, holders] = await Promise.all([
    explainInvocations(recent, run),
    findLockHolders(keys, client),
  ]);
  const held = keys.map((row) => ({
    ...row,
    held_by: holders.get(serviceInstanceKeyOf({ scope: undefined, ...row })),
  }));
  const invocations = recent.map((row) => ({ ...row, ...explained.get(row.id) }));
  // Take the table's counts from the server's summary, not from SQL, which counts an invocation as
  // running even while it only waits and is not yet suspended.
  const summary =
    options.json === true ? undefined : await client.find<InvocationSummary>("/stet/summary");
  const stateOf = await fetchLockHolderStateLookup(
    run,
    summary === undefined ? [] : [...holders.values()],
  );
  run.report({ services: withCounts(services, counts), keys: held, invocations }, () => {
    const parts = [printCounts(run, services, counts, summary)];
    if (keys.length > 0) {
      const table = tableWithScopes(run, ["KEY", "QUEUED", "FOR", "HELD BY"], held, (row) => {
        const { service, key, waiting, since, held_by: by } = row;
        const holder = by && `${by.target}, ${stateOf(by)}: ${by.invocation_id}`;
        return [`${service}/${key}`, waiting, run.times.since(since), holder];
      });
      parts.push("", table);
    }
    if (invocations.length > 0) {
      const headers = ["LAST CALLS", "TARGET", "STATUS", "WHY"];
      const table = tableWithScopes(run, headers, invocations, (row) => {
        return [row.id, row.target, row.state, row.reason];
      });
      parts.push("", table);
    }
    return parts.join("\n");
  });
  return 0;
}

function countInvocations({ client }: CommandRun, name: string | undefined) {
  const filter = name === undefined ? "" : ` AND target_service_name = ${sqlLiteral(name)}`;
  return client.rows<CountRow>(
    "SELECT target_service_name AS service, target_handler_name AS handler, status, " +
      "COUNT(1) AS count, MIN(created_at) AS since, " +
      "FIRST_VALUE(id ORDER BY created_at ASC) AS oldest FROM sys_invocation " +
      `WHERE status <> 'completed'${filter} ` +
      "GROUP BY target_service_name, target_handler_name, status",
  );
}

/** Returns the keys that have queued calls, longest queue first. */
function findBusyKeys({ client }: CommandRun, name: string | undefined, max: number) {
  const filter = name === undefined ? "" : ` AND ${sqlOneOf("target_service_name", [name])}`;
  return client.rows<KeyRow>(
    "SELECT target_service_name AS service, target_service_key AS key, COUNT(1) AS waiting, " +
      "scope, MIN(created_at) AS since FROM sys_invocation " +
      `WHERE status = 'pending' AND target_service_key IS NOT NULL${filter} ` +
      `GROUP BY target_service_name, target_service_key, scope ORDER BY waiting DESC LIMIT ${max}`,
  );
}

function findRecent({ client }: CommandRun, name: string, max: number) {
  return client.rows<InvocationRow>(
    `SELECT ${INVOCATION_COLUMNS} FROM sys_invocation ` +
      `WHERE target_service_name = ${sqlLiteral(name)} ORDER BY created_at DESC, id LIMIT ${max}`,
  );
}

function withCounts(services: readonly ServiceReply[], counts: readonly CountRow[]) {
  return services.map(({ name, ty }) => ({
    name,
    ty,
    handlers: counts.filter((row) => row.service === name).map(({ service, ...row }) => row),
  }));
}

function printCounts(
  { table, times }: CommandRun,
  services: readonly ServiceReply[],
  counts: readonly CountRow[],
  summary: InvocationSummary | undefined,
): string {
  const rows = services.flatMap((service) =>
    service.handlers.map(({ name: handler }) => {
      const own = counts.filter((row) => row.service === service.name && row.handler === handler);
      const oldest = own.toSorted((left, right) => (left.since < right.since ? -1 : 1))[0];
      const known = summary?.handlers.find(
        (each) => each.service === service.name && each.handler === handler,
      );
      return [
        `${service.name}/${handler}`,
        serviceKindOf(service),
        ...UNFINISHED_STATES.map((state) => (known ? known.counts[state] : countOf(own, state))),
        times.since(oldest?.since),
        oldest?.oldest,
      ];
    }),
  );
  const headers = UNFINISHED_STATES.map((state) => state.toUpperCase());
  return table(["HANDLER", "TYPE", ...headers, "FOR", "OLDEST"], rows);
}

function countOf(rows: readonly CountRow[], state: string): number | undefined {
  const counts = rows.filter(({ status }) => displayStateOfSqlStatus(status) === state);
  return counts.length === 0 ? undefined : counts.reduce((sum, { count }) => sum + count, 0);
}
