/**
 * Finds out what an import would move, and what it cannot move. It changes nothing on either
 * server.
 */
import { errorMessage } from "#base/error-message";
import { urlPath } from "#base/url-path";
import { IMPORT_PATH, type ImportStatus } from "#core/api-types/import";
import { findUnreadableValues } from "./check-values.ts";
import { ColumnReader } from "./columns.ts";
import { SELECT_SKIPPED_JOURNALS } from "./compared-tables.ts";
import { BATCH_BYTES_MAX, type ImportCounts } from "./copy-rows.ts";
import { listDeployments, listSubscriptions } from "./import-file.ts";
import { formatCount, LISTED_ROWS_MAX } from "./progress.ts";
import { fetchResultFromIngress } from "./read-retained.ts";
import { planRegistryImport } from "./registry.ts";
import { describeAttempts, readRunningAttempts } from "./running-attempts.ts";
import type { RestateClient } from "./source.ts";
import { STAND_IN_PATH, type StandInDeploymentServer } from "./stand-in.ts";
import type { InvocationStatusRow } from "./status-row.ts";
import type { ImportContext } from "./stop-source.ts";

export interface ImportFindings {
  /** Problems that prevent the import. */
  readonly obstacles: string[];
  /** Losses that require `--accept-losses`. */
  readonly losses: string[];
  readonly notes: string[];
}

/** A request to the admin API is limited to 32 MiB. */
const VALUE_BYTES_MAX = 32 * 1024 * 1024 - 64 * 1024;

const STATUS = "SELECT id FROM sys_invocation_status WHERE";
const OBJECT = "SELECT service_name || '/' || service_key || ' ' || key AS id";

export const KILLED_INVOCATIONS_CHECK = [
  "losses",
  "Invocations that their retry policy has killed while the import was interrupted",
  `${STATUS} completion_failure LIKE '%${STAND_IN_PATH}%'`,
] as const;

/** Each check has a message, and a query for the rows that the message applies to. */
const CHECKS: readonly (readonly [kind: keyof ImportFindings, text: string, query: string])[] = [
  [
    "obstacles",
    "Unfinished invocations with a protocol before version 5. Let them end, or kill them",
    `${STATUS} status <> 'completed' AND pinned_service_protocol_version < 5`,
  ],
  [
    "obstacles",
    "Started invocations without a deployment. Resume them on another one, or kill them",
    `${STATUS} status <> 'completed' AND pinned_deployment_id IS NOT NULL
      AND pinned_deployment_id NOT IN (SELECT id FROM sys_deployment)
    UNION ALL ${STATUS} status IN ('invoked', 'suspended', 'paused')
      AND pinned_deployment_id IS NULL
      AND target_service_name NOT IN (SELECT name FROM sys_service)`,
  ],
  [
    "obstacles",
    "Waiting calls that already have steps or signals. Let them start, or cancel them",
    `${STATUS} status IN ('inboxed', 'scheduled')
      AND id IN (SELECT id FROM sys_journal WHERE index = 1)`,
  ],
  [
    "obstacles",
    "Values of 32 MiB or more. Shorten or remove them",
    `${OBJECT} FROM state WHERE value_length > ${VALUE_BYTES_MAX}
    UNION ALL SELECT id FROM sys_journal WHERE raw_length > ${VALUE_BYTES_MAX}`,
  ],
  [
    "losses",
    "Edits of state that wait for their object. Restate does not show them; repeat them afterwards",
    `SELECT lock_name AS id FROM sys_vqueue_meta WHERE id IN
      (SELECT id FROM sys_vqueues WHERE entry_kind = 'state-mutation' AND stage <> 'finished')`,
  ],
  KILLED_INVOCATIONS_CHECK,
  [
    "notes",
    "Completed invocations that keep only their result, since the journal is too large or too old",
    SELECT_SKIPPED_JOURNALS,
  ],
  [
    "notes",
    "Rejected promises, which keep their code and message, but no metadata",
    `${OBJECT} FROM sys_promise WHERE completion_failure IS NOT NULL`,
  ],
];

const ALWAYS = [
  "The history of failed attempts and the trace contexts stay behind. Retries start over",
  "A completed invocation that you restart from a step gets other random numbers",
];
const OF_KAFKA =
  "Subscriptions continue at the offsets of their consumer groups. A record that Restate reads " +
  "while it stops can be called twice: pause the producers, and let the lag reach 0 first";

export async function planImport(
  move: ImportContext & { ingress: RestateClient },
  standIn: StandInDeploymentServer,
) {
  const { run, source, file } = move;
  const findings = await runPreImportChecks(source);
  // Skip the search for unreadable values if an earlier run has already changed Restate: attempts
  // may be failing there until the import finishes. The copy still stops at an unreadable value.
  if (run.options.dryRun || !file.hasChangedSource) {
    const unreadable = await findUnreadableValues(move);
    findings.obstacles.push(...unreadable);
    if (unreadable.length === 0) findings.notes.push(...(await warnOfAttempts(move)));
  }
  findings.obstacles.unshift(...(await checkServers(move, standIn)));
  const { steps, counts } = await planRegistryImport(move, findings);
  findings.notes.push(...ALWAYS, ...(file.subscriptions.length > 0 ? [OF_KAFKA] : []));
  findings.notes.push(...warnOfKills(move));
  const open = file.services.filter((service) => service.public).length;
  const needed = file.deployments.filter(({ isNeeded }) => isNeeded).length;
  const changes = [
    `Point ${formatCount(needed, "deployment")} at this command (${standIn.origin}), so that no ` +
      "handler runs any more",
    `Make ${formatCount(open, "service")} private, so that new calls are refused`,
    ...(counts.subscriptions > 0
      ? [`Delete ${formatCount(counts.subscriptions, "subscription")}`]
      : []),
    "Cut off the attempts that only wait, and let the others end",
    "Suspend the started invocations, and pause the queues",
  ];
  const moves = { ...counts, ...(await countRowsToImport(source)) };
  return { steps, plan: { moves, changes, ...findings } };
}

async function warnOfAttempts({ run, source }: ImportContext): Promise<readonly string[]> {
  const working = (await readRunningAttempts(source)).filter(({ work }) => work !== undefined);
  if (working.length === 0) return [];
  const { drainTimeout, interrupt } = run.options;
  const then = interrupt ? "cuts them off" : "fails, unless you add --interrupt";
  return [
    `Restate refuses calls while the import waits up to ${drainTimeout} (--drain-timeout) for ` +
      `attempts that work. Then it ${then}. Right now: ${describeAttempts(working)}`,
  ];
}

function warnOfKills({ file }: ImportContext): readonly string[] {
  const services = file.deployments.flatMap((each) => (each.isNeeded ? each.services : []));
  const kills = ({ retry_policy: policy }: Readonly<Record<string, unknown>>) =>
    (policy as { on_max_attempts?: string } | undefined)?.on_max_attempts === "Kill";
  const names = services
    .filter((one) => [one, ...one.handlers].some(kills))
    .map(({ name }) => name);
  const text = "If the command ends before Restate stands still, retry policies can kill calls to";
  return names.length === 0 ? [] : [`${text} ${[...new Set(names)].join(", ")}`];
}

export async function countRowsToImport(source: RestateClient): Promise<ImportCounts> {
  const rows = await source.rows<{ status: string; n: number }>(
    "SELECT status, count(*) AS n FROM sys_invocation_status GROUP BY status",
  );
  const of = (...statuses: string[]) =>
    rows.reduce((sum, { status, n }) => sum + (statuses.includes(status) ? n : 0), 0);
  return {
    "started invocations": of("invoked", "suspended", "paused"),
    "queued calls": of("inboxed"),
    "delayed calls": of("scheduled"),
    "retained results": of("completed"),
    "state values": await source.count("state"),
    promises: await source.count("sys_promise WHERE completed"),
  };
}

export async function runPreImportChecks(
  source: RestateClient,
  checks = CHECKS,
): Promise<ImportFindings> {
  const findings: ImportFindings = { obstacles: [], losses: [], notes: [] };
  for (const [kind, text, query] of checks) {
    const examples: string[] = [];
    let count = 0;
    await source.stream<{ id: string }>(query, (page) => {
      examples.push(...page.slice(0, LISTED_ROWS_MAX - examples.length).map(({ id }) => id));
      count += page.length;
    });
    const more = ` and ${count - LISTED_ROWS_MAX} more, from: ${query.replace(/\s+/g, " ")}`;
    if (count === 0) continue;
    findings[kind].push(`${text}: ${examples.join(", ")}${count > LISTED_ROWS_MAX ? more : ""}`);
  }
  return findings;
}

async function checkServers(
  move: ImportContext & { ingress: RestateClient },
  standIn: StandInDeploymentServer,
) {
  const { run, source, ingress, file } = move;
  const obstacles: string[] = [];
  const { import: present, obstacle } = await run.client.call<ImportStatus>(IMPORT_PATH);
  const isOther = present && (present.id !== file.id || present.stage === "abandoned");
  const why = isOther ? "it holds the data of an earlier import" : obstacle;
  if (why !== undefined) obstacles.push(`The cluster must be new, but ${why}`);
  // Send a request of the maximum size, to detect a proxy that limits request sizes. The cluster
  // refuses this dummy request too, but with a specific error code that a proxy's response lacks.
  const probe = { method: "POST", body: new Uint8Array(BATCH_BYTES_MAX) } as const;
  await run.client.call(`${IMPORT_PATH}/size-check/rows`, probe).catch((error) => {
    const text = "A proxy refuses large requests. Let it pass 32 MiB, or name a node with --admin";
    if (error.code === "REFUSED") obstacles.push(`${text}. ${errorMessage(error)}`);
  });

  const known = new Set([...file.deployments, ...file.subscriptions].map(({ id }) => id));
  for (const { id } of [...(await listDeployments(source)), ...(await listSubscriptions(source))]) {
    if (!known.has(id)) obstacles.push(`${id} was added to Restate during the import. Remove it`);
  }
  const attempt = (request: Promise<unknown>, text: string) =>
    request.catch((error) => obstacles.push(`${text}. ${errorMessage(error)}`));
  for (const deployment of file.deployments.filter(({ isNeeded }) => isNeeded)) {
    const body = { ...standIn.addressFor(deployment), dry_run: true };
    const { length } = obstacles;
    await attempt(
      source.call(urlPath`/deployments/${deployment.id}`, { method: "PATCH", body }),
      `Restate must reach this command at ${standIn.origin}: run it near Restate, or set ` +
        "--listen and --advertise",
    );
    if (obstacles.length > length) break;
  }
  const withoutJournal = await source.rows<InvocationStatusRow>(
    `SELECT first_value(id ORDER BY completed_at DESC) AS id,
      min(completion_failure) AS completion_failure
    FROM sys_invocation_status WHERE status = 'completed'
      AND (journal_size = 0 OR pinned_service_protocol_version < 4)
    GROUP BY target_service_name, target_handler_name, completion_result`,
  );
  for (const row of withoutJournal) {
    const text = `Only the ingress has results such as that of ${row.id}`;
    const fetch = async () => {
      const hasFailed = row.completion_failure !== undefined;
      const failure = hasFailed
        ? new ColumnReader(row.id, row).failure("completion_failure")
        : undefined;
      await fetchResultFromIngress(ingress, row.id, failure);
    };
    await attempt(fetch(), `${text}: set --from-ingress, or purge them`);
  }
  return obstacles;
}
