/**
 * All changes that the import makes on Restate, and their reversal. Each step is safe to repeat.
 */
import { forEachLimited } from "#async/for-each-limited";
import { urlPath } from "#base/url-path";
import type { ServiceList } from "#core/api-types/registry";
import { OperatorError } from "../operator/operator-error.ts";
import { parseTimeoutMs } from "../operator/operator-values.ts";
import { HELD_INVOCATION_SQL, parseAwaitedFuture } from "./hold.ts";
import type { ImportCommandRun } from "./import-command.ts";
import {
  deploymentAddressFields,
  type ImportFile,
  listDeployments,
  listSubscriptions,
} from "./import-file.ts";
import { formatCount, ImportStepProgress } from "./progress.ts";
import { AttemptDrainer, describeAttempts } from "./running-attempts.ts";
import type { RestateClient } from "./source.ts";
import { withRetries } from "./sql-client.ts";
import { STAND_IN_PATH, type StandInDeploymentServer } from "./stand-in.ts";

/**
 * The context that all steps of an import share: the command, the Restate server and the import
 * file.
 */
export interface ImportContext {
  readonly run: ImportCommandRun;
  readonly source: RestateClient;
  readonly file: ImportFile;
}

/** Time allowed for registry changes and messages between partitions to arrive. */
const SETTLE_MS = 2_000;
const ROUND_PAUSE_MS = 300;
const ARRIVAL_POLL_MS = 20;
/**
 * Maximum length of the JSON that says what an invocation waits for. If it is longer, it is
 * dropped, and the invocation is replayed once when the cluster resumes.
 */
const FUTURE_JSON_MAX = 4_096;
const REQUESTS_MAX = 16;

const NOT_HELD =
  "status NOT IN ('completed', 'pending', " + `'scheduled') AND NOT (${HELD_INVOCATION_SQL})`;
const OPEN_QUEUES = "num_inbox > 0 AND NOT queue_is_paused";
/**
 * An SQL expression that hashes the key of a state entry. It detects entries that were deleted on
 * Restate between two import runs, since a repeated import would not delete them in the cluster.
 */
const NAME_HASH = `CAST(translate(left(md5(concat_ws('/', scope, service_name, service_key, key)),
  12), 'abcdef', '012345') AS BIGINT)`;

interface UnheldRow {
  readonly id: string;
  readonly status: string;
  readonly future?: string;
}

/**
 * Stops all work on Restate: blocks new calls, ends the running attempts, and holds (suspends)
 * every started invocation. Returns descriptions of the attempts whose step may run again.
 *
 * It works in rounds. Each round pauses the attempts that only wait, and resumes the invocations
 * that are not held yet, so that the stand-in deployment receives and suspends them. Queues are
 * paused once all invocations are held. It finishes when a further round, after a settling time,
 * finds nothing to do.
 */
export async function stopRestateWork(
  move: ImportContext,
  standIn: StandInDeploymentServer,
): Promise<readonly string[]> {
  const { run, source, file } = move;
  const { pause, monotonicMs } = run.environment;
  const progress = new ImportStepProgress(run, "Bringing Restate to a standstill");
  // Redirect the deployments to the stand-in server first. In a repeated run, they may still point
  // to the earlier run's server, where attempts fail.
  await redirect(move, (deployment) => standIn.addressFor(deployment));
  await setPublic(move, false);
  for (const { id } of await listSubscriptions(source)) {
    const isKnown = file.subscriptions.some((each) => each.id === id);
    if (isKnown) await source.call(urlPath`/subscriptions/${id}`, { method: "DELETE" });
  }
  await pause(SETTLE_MS);
  const timeoutMs = parseTimeoutMs(run.options.drainTimeout);
  let [giveUpAtMs, mayInterrupt] = [monotonicMs() + timeoutMs, run.options.interrupt === true];
  const drain = new AttemptDrainer(run, source);
  for (let quietRounds = 0; ; await pause(quietRounds > 0 ? SETTLE_MS : ROUND_PAUSE_MS)) {
    const isLate = monotonicMs() > giveUpAtMs;
    await drain.round(isLate && mayInterrupt);
    const round = await holdRemaining(move, standIn, progress);
    // Pause Restate's queues only once all started invocations are suspended, since Restate lets
    // new calls bypass a paused queue.
    const queueCount = round.count > 0 ? 0 : await changeQueues(move, "pause", OPEN_QUEUES);
    if (round.count + queueCount === 0 && quietRounds > 0) return drain.interrupted;
    quietRounds = round.count > 0 ? 0 : quietRounds + 1;
    if (!isLate) continue;
    if (!mayInterrupt && drain.left.length > 0) throw stillRunning(describeAttempts(drain.left));
    if (!mayInterrupt && round.left) throw stillRunning(`${round.left.id} is ${round.left.status}`);
    if (!mayInterrupt) continue;
    [giveUpAtMs, mayInterrupt] = [monotonicMs() + Math.max(timeoutMs, 10 * SETTLE_MS), false];
  }
}

/**
 * Resumes the started invocations that the import has not suspended yet, so that the stand-in
 * server receives and suspends them. In the result, `left` is an invocation that did not reach that
 * server.
 */
async function holdRemaining(
  move: ImportContext,
  standIn: StandInDeploymentServer,
  progress: ImportStepProgress,
) {
  const { run, source } = move;
  const { expected } = standIn;
  let [count, runningCount] = [0, 0];
  let left: UnheldRow | undefined;
  const columns = "id, status, suspended_waiting_future_json AS future";
  const query = `SELECT ${columns} FROM sys_invocation WHERE ${NOT_HELD}`;
  await source.eachPage<UnheldRow>(query, async (rows) => {
    const running = rows.filter(({ status }) => status === "running");
    expected.clear();
    for (const { id, status, future } of rows) {
      const isKept = future !== undefined && future.length <= FUTURE_JSON_MAX;
      if (status === "running") continue;
      expected.set(id, isKept ? parseAwaitedFuture(future) : undefined);
    }
    await source.operate("resume", [...expected.keys()]);
    for (let idleMs = 0; expected.size > 0 && idleMs < SETTLE_MS;) {
      const { size } = expected;
      await run.environment.pause(ARRIVAL_POLL_MS);
      idleMs = expected.size < size ? 0 : idleMs + ARRIVAL_POLL_MS;
    }
    count += rows.length;
    runningCount += running.length;
    left ??= rows.find(({ id }) => expected.has(id));
    const stuck = left === undefined ? "" : `, and ${left.id} is ${left.status}`;
    progress.show(`${standIn.heldCount} held, ${runningCount} still running${stuck}`);
  });
  return { count, left };
}

function stillRunning(attempts: string): OperatorError {
  const text = `Restate does not stand still: ${attempts}`;
  const advice =
    "Repeat the command, with a longer --drain-timeout or with --interrupt. --undo lets " +
    "Restate work again";
  return new OperatorError("IMPORT_REFUSED", text, { advice });
}

/**
 * Checks that Restate is at a standstill, and summarizes the data that must not change from now on.
 * Retention may still remove results and the state of completed workflows, as it will in the new
 * cluster.
 */
export async function requireRestateStopped({ source, file }: ImportContext) {
  const fenced = (await listDeployments(source)).every(({ id, uri }) => {
    const known = file.deployments.find((each) => each.id === id);
    return known !== undefined && (!known.isNeeded || uri?.includes(STAND_IN_PATH));
  });
  const isClosed = fenced && (await listSubscriptions(source)).length === 0;
  if (!isClosed || (await source.count(`sys_invocation WHERE ${NOT_HELD}`)) > 0) {
    const what = isClosed ? "an invocation was resumed" : "a deployment or subscription was added";
    const advice = "Stop all that uses Restate, and repeat the command";
    throw new OperatorError("IMPORT_REFUSED", `Restate does not stand still: ${what}`, { advice });
  }
  const objects = "SELECT name FROM sys_service WHERE ty = 'virtual_object'";
  const values = await source.one<{ n: number; names: number }>(
    `SELECT count(*) AS n, coalesce(bit_xor(${NAME_HASH}), 0) AS names FROM state
    WHERE service_name IN (${objects})`,
  );
  const unfinished = await source.count("sys_invocation_status WHERE status <> 'completed'");
  const state =
    `${formatCount(values.get("n"), "value")} ` + `of objects (checksum ${values.get("names")})`;
  return { unfinished, text: `${formatCount(unfinished, "unfinished invocation")} and ${state}` };
}

/** Undoes the import's changes, so that Restate runs as it did before. */
export async function resumeRestateWork(move: ImportContext): Promise<void> {
  const { run, source, file } = move;
  const progress = new ImportStepProgress(run, "Letting Restate work again");
  await source.operate("pause", file.pausedInvocations);
  await redirect(move, deploymentAddressFields);
  await run.environment.pause(SETTLE_MS);
  await changeQueues(move, "resume", "queue_is_paused");
  const paused = new Set(file.pausedInvocations);
  let count = 0;
  // Resume the paused invocations as well as the suspended ones, except those that were paused
  // before the import. They include calls that had only been waiting for a concurrency limit.
  const query = `SELECT entry_id AS id FROM sys_vqueues WHERE entry_id IN
    (SELECT id FROM sys_invocation_status WHERE status = 'paused' OR ${HELD_INVOCATION_SQL})
    ORDER BY first_runnable_at, sequence_number`;
  await source.eachPage<{ id: string }>(query, async (rows) => {
    const ids = idsOf(rows).filter((id) => !paused.has(id));
    await source.operate("resume", ids);
    count += ids.length;
    progress.show(`${count} resumed`);
  });
  await setPublic(move, true);
  const present = idsOf(await listSubscriptions(source));
  for (const body of file.subscriptions) {
    if (!present.includes(body.id)) await source.call("/subscriptions", { method: "POST", body });
  }
  const heldCount = await source.count(`sys_invocation_status WHERE ${HELD_INVOCATION_SQL}`);
  if (heldCount === 0) return;
  const text = `Restate has not resumed ${formatCount(heldCount, "invocation")}`;
  throw new OperatorError("IMPORT_REFUSED", text, { advice: "Repeat the command" });
}

async function redirect(
  { source, file }: ImportContext,
  to: (of: ImportFile["deployments"][0]) => object,
) {
  const present = idsOf(await listDeployments(source));
  for (const deployment of file.deployments) {
    if (!deployment.isNeeded || !present.includes(deployment.id)) continue;
    await source.call(urlPath`/deployments/${deployment.id}`, {
      method: "PATCH",
      body: to(deployment),
    });
  }
}

async function setPublic({ source, file }: ImportContext, isPublic: boolean): Promise<void> {
  for (const { name } of file.services.filter((service) => service.public))
    await source.call(urlPath`/services/${name}`, { method: "PATCH", body: { public: isPublic } });
}

/**
 * Lists the handlers that are still public. A handler that its code declares public stays public in
 * a private service.
 */
export async function listPublicHandlers(source: RestateClient): Promise<readonly string[]> {
  const { services } = await source.call<ServiceList>("/services");
  return services.flatMap(({ name, handlers }) =>
    handlers.filter((handler) => handler.public).map((handler) => `${name}/${handler.name}`),
  );
}

/**
 * Pauses or resumes the matching queues, except those that an operator had paused. Returns how many
 * it changed.
 */
async function changeQueues({ run, source, file }: ImportContext, verb: string, condition: string) {
  const kept = new Set(idsOf(file.pausedQueues));
  let count = 0;
  const query = `SELECT id FROM sys_vqueue_meta WHERE ${condition}`;
  await source.eachPage<{ id: string }>(query, async (rows) => {
    const ids = idsOf(rows).filter((id) => !kept.has(id));
    count += ids.length;
    await forEachLimited(ids, REQUESTS_MAX, (id) =>
      withRetries(run, () => source.call(urlPath`/vqueues/${id}/${verb}`, { method: "POST" })),
    );
  });
  return count;
}

function idsOf(rows: readonly { readonly id: string }[]): string[] {
  return rows.map(({ id }) => id);
}
