/**
 * The query thread: owns the SQL engine, so that neither loading it nor running a statement holds
 * up the event loop that serves the partitions. Asks the event loop for the rows that a statement
 * needs, page by page, and sends the encoded answer back in chunks.
 */
import { mkdirSync, readlinkSync, rmSync } from "node:fs";
import { setPriority } from "node:os";
import { join } from "node:path";
import { parentPort, workerData } from "node:worker_threads";
import { assertPresent } from "#base/assert";
import { QueryEngine } from "../engine/query-engine.ts";
import { InvocationLists } from "../lists/invocation-lists.ts";
import { Mirror } from "../mirror/mirror.ts";
import { mirrorPaths, withCompanions } from "../mirror/mirror-paths.ts";
import { toQueryFailure } from "../query-error.ts";
import { QueryDatabases } from "./query-database.ts";
import { QuerySession } from "./query-session.ts";
import type { FromWorker, ToWorker, WorkerSettings } from "./worker-protocol.ts";

/** Of 19: a third of what the event loop gets where there is not enough for both. */
const NICENESS = 5;
const port = assertPresent(parentPort, "the query thread was started by the event loop");
// The event loop starts this thread with exactly these settings.
const settings = workerData as WorkerSettings;
const sessions = new Map<number, QuerySession>();
const databases = new QueryDatabases(openEngine);
stepBack();
Atomics.store(settings.hasLoaded, 0, 1);

const { folder, serverVersion, isSecret } = settings;
const notSearched = isSecret ? "encrypted" : settings.searchesPayloads ? undefined : "disabled";
const paths = folder === undefined ? [] : mirrorPaths(folder);
const mirror =
  folder === undefined
    ? undefined
    : new Mirror({
        engine: openEngine,
        paths,
        facts: { serverVersion },
        memoryRowsMax: isSecret ? settings.memoryRowsMax : undefined,
        keepsPayloads: notSearched === undefined,
        send,
        onBusy: (isBusy) => count(isBusy ? 1 : -1),
      });
const lists =
  mirror &&
  new InvocationLists({ engine: openEngine, mirror, facts: { serverVersion }, notSearched });
let engine: Promise<QueryEngine> | undefined;

/** Where calls and statements want the same core, calls have it. */
function stepBack(): void {
  try {
    // Linux gives each thread a priority of its own, and a number as if it were a process.
    const threadId = Number(readlinkSync("/proc/thread-self").split("/").at(-1));
    setPriority(threadId, NICENESS);
  } catch {
    // Other systems share the cores as they like.
  }
}

function openEngine(): Promise<QueryEngine> {
  // Where nothing can be written, statements are answered without a copy.
  engine ??= openIn(folder).catch(() => openIn(undefined));
  return engine;
}

async function openIn(place: string | undefined): Promise<QueryEngine> {
  const spill = place && join(place, "spill");
  // What an earlier process has left, but for a copy to go on with.
  const useless = settings.isFirst ? spill : place;
  if (useless !== undefined) rmSync(useless, { recursive: true, force: true });
  if (place !== undefined) mkdirSync(place, { recursive: true });
  return QueryEngine.open({
    memoryBytesMax: settings.memoryBytesMax,
    spillFolder: isSecret ? undefined : spill,
    databasePaths: paths.flatMap(withCompanions),
  });
}

function send(message: FromWorker): void {
  if (message.kind === "chunk") {
    port.postMessage(message, [message.bytes.buffer as ArrayBuffer]);
  } else {
    port.postMessage(message);
  }
}

/** Counts what the engine works on: the process may not end before. */
function count(change: 1 | -1): void {
  Atomics.add(settings.runningCount, 0, change);
  Atomics.notify(settings.runningCount, 0);
}

async function answer(asked: ToWorker & { kind: "question" }): Promise<void> {
  const { questionId, question, ...rest } = asked;
  try {
    const found = await assertPresent(lists, "lists need a mirror").answer(question, rest);
    send({ kind: "answer", questionId, answer: found });
  } catch (error) {
    await mirror?.giveUpDamaged(error);
    send({ kind: "answer", questionId, answer: toQueryFailure(error, (message) => message) });
  } finally {
    count(-1);
  }
}

port.on("message", (message: ToWorker) => {
  if (message.kind === "close") {
    for (const session of sessions.values()) session.cancel();
    mirror?.close();
    port.close();
    return;
  }
  if (message.kind === "prepare") {
    // The next query fails with the same error, and reports it.
    void openEngine()
      .catch(() => undefined)
      .finally(() => count(-1));
    return;
  }
  if (message.kind === "question") {
    void answer(message);
    return;
  }
  if (!("queryId" in message)) {
    mirror?.accept(message);
    return;
  }
  const { queryId } = message;
  if (message.kind !== "query") {
    sessions.get(queryId)?.accept(message);
    return;
  }
  const { view } = message;
  const session = new QuerySession(queryId, { settings, databases, mirror, send, view });
  sessions.set(queryId, session);
  void session.run(message.statement, message.format).finally(() => {
    sessions.delete(queryId);
    count(-1);
  });
});
