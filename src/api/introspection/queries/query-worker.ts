/**
 * The entry point of the query process. This process owns the SQL engine, so that no statement can
 * block the node or take its memory. It requests the rows that a statement needs from the node,
 * page by page, and sends the encoded response back in chunks.
 */
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { Socket } from "node:net";
import { join } from "node:path";
import process from "node:process";
import { operatingSystem } from "#async/operating-system";
import { assertPresent } from "#base/assert";
import { tuneV8, withDefaultV8Flags } from "#platform/v8-flags";
import { QueryEngine } from "../engine/query-engine.ts";
import { InvocationLists } from "../lists/invocation-lists.ts";
import { QueryProcessChannel } from "../process/channel.ts";
import {
  isOutOfMemoryError,
  QUERY_CANCELLED_ERROR,
  queryMemoryError,
} from "../process/refusals.ts";
import { Watchdog } from "../process/watchdog.ts";
import { toQueryFailure } from "../query-error.ts";
import { databaseAndWalPaths, sqlIndexPaths } from "../sql-index/index-paths.ts";
import { SqlIndex } from "../sql-index/sql-index.ts";
import { QueryDatabasePool } from "./query-database.ts";
import { QuerySession } from "./query-session.ts";
import type { FromQueryProcess, QueryProcessSettings, ToQueryProcess } from "./worker-protocol.ts";

/** The node passes the socket as the descriptor after standard input, output and error. */
const SOCKET_DESCRIPTOR = 3;
// The cast is safe: the node passes exactly these settings as the process's argument.
const settings = JSON.parse(process.argv[2] ?? "") as QueryProcessSettings;
const { folder, serverVersion, isSecret, memoryBytesMax } = settings;
const watchdog = new Watchdog(settings);
const sessions = new Map<number, QuerySession>();
const listQueries = new Map<number, AbortController>();
const databases = new QueryDatabasePool(openEngine);
const socket = new Socket({ fd: SOCKET_DESCRIPTOR });
const channel = new QueryProcessChannel<FromQueryProcess, ToQueryProcess>(socket, accept);

const notSearched = isSecret ? "encrypted" : settings.searchesPayloads ? undefined : "disabled";
const paths = folder === undefined ? [] : sqlIndexPaths(folder);
if (folder !== undefined) {
  // Remove what an earlier process has left, except an SQL index that can be resumed.
  const useless = settings.mayResume ? join(folder, "spill") : folder;
  attempt(() => rmSync(useless, { recursive: true, force: true }));
}
const sqlIndex =
  folder === undefined
    ? undefined
    : new SqlIndex({
        engine: openEngine,
        paths,
        tableContext: { serverVersion },
        memoryRowsMax: isSecret ? settings.memoryRowsMax : undefined,
        bytesMax: settings.indexBytesMax,
        isQuerying: () => watchdog.isWatching,
        keepsPayloads: notSearched === undefined,
        send,
        // If the SQL index runs out of memory while statements run, kill the process. The next
        // process then resumes from the index file, which would be deleted if the index failed
        // instead.
        onMemoryFull: () => runningSessions().length > 0 && watchdog.endForMemory(),
      });
const lists =
  sqlIndex &&
  new InvocationLists({
    engine: openEngine,
    sqlIndex,
    tableContext: { serverVersion },
    notSearched,
    watchdog,
    isReplacement: settings.isReplacement,
  });
let engine: Promise<QueryEngine> | undefined;
let hasAnswered = false;

process.title = "stet query";
// Kills this process immediately. An orderly exit would wait for statements that may never end.
const die = () => process.kill(process.pid, "SIGKILL");
socket.on("close", die);
process.on("exit", die);
process.on("uncaughtException", (error) => {
  attempt(() => writeFileSync(process.stderr.fd, `${error.stack}\n`));
  die();
});
// Terminals and service managers send these signals to all processes. This process ignores them,
// and ends with the node.
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP", "SIGUSR1"])
  process.on(signal, () => undefined);
// If the machine runs out of memory, Linux kills this process and not the node.
operatingSystem.volunteerForKill();
// With encryption, keep memory out of core dumps. Running out of heap causes a dump, which would
// write keys and user data to disk.
if (isSecret) operatingSystem.hideMemoryFromDumps();
// Ignore a failure to open DuckDB here: the first query fails with the same error, and reports it.
void openEngine()
  .catch(() => undefined)
  .then(() => {
    tuneV8();
    send({ kind: "ready" });
  });

function send(message: FromQueryProcess): void {
  // Save the compile cache before the response ends, since the node may kill this process right
  // after that.
  if (message.kind === "end" && !hasAnswered) {
    hasAnswered = true;
    withDefaultV8Flags(() => import.meta.keepCompiled?.("query"));
  }
  channel.send(message);
}

function attempt(step: () => void): void {
  try {
    step();
  } catch {
    // Ignore the error, since queries work without this step.
  }
}

function openEngine(): Promise<QueryEngine> {
  // If the folder is not writable, statements run without the SQL index.
  engine ??= openIn(folder).catch(() => openIn(undefined));
  return engine;
}

async function openIn(directory: string | undefined): Promise<QueryEngine> {
  if (directory !== undefined) mkdirSync(directory, { recursive: true });
  return QueryEngine.open({
    memoryBytesMax,
    spillFolder: isSecret ? undefined : directory && join(directory, "spill"),
    databasePaths: paths.flatMap(databaseAndWalPaths),
  });
}

/** Returns the sessions that hold memory of the engine. */
function runningSessions(): readonly QuerySession[] {
  return [...sessions.values()].filter(({ hasDatabase }) => hasDatabase);
}

async function answer({
  queryId,
  question: listQuery,
  ...requestContext
}: ToQueryProcess & { kind: "question" }) {
  const client = new AbortController();
  listQueries.set(queryId, client);
  const ask = () =>
    assertPresent(lists, "lists need an index").answer(listQuery, requestContext, client.signal);
  try {
    const bytes = await ask().catch(async (error: unknown) => {
      const others = isOutOfMemoryError(error) ? runningSessions() : [];
      if (others.length === 0) throw error;
      // List queries have priority over SQL statements: cancel the statements that have taken all
      // memory, and retry.
      await Promise.all(others.map((session) => session.cancel(queryMemoryError(memoryBytesMax))));
      return ask();
    });
    send({ kind: "answer", queryId, bytes });
    send({ kind: "end", queryId });
  } catch (error) {
    await sqlIndex?.giveUpDamaged(error);
    const cause = isOutOfMemoryError(error) ? queryMemoryError(memoryBytesMax) : error;
    send({ kind: "failed", queryId, failure: toQueryFailure(cause, (message) => message) });
  } finally {
    listQueries.delete(queryId);
  }
}

async function run({ queryId, statement, format, view }: ToQueryProcess & { kind: "query" }) {
  const options = { settings, databases, sqlIndex, watchdog, send, view };
  const session = new QuerySession(queryId, options);
  sessions.set(queryId, session);
  watchdog.start();
  await watchdog.during(() => session.run(statement, format));
  sessions.delete(queryId);
}

async function buildIndex(): Promise<void> {
  await sqlIndex?.refresh().catch(() => undefined);
  send({ kind: "index-ready" });
}

function accept(message: ToQueryProcess): void {
  if (message.kind === "build-index") void buildIndex();
  else if (!("queryId" in message)) sqlIndex?.accept(message);
  else if (message.kind === "question") void answer(message);
  else if (message.kind === "query") void run(message);
  else if (message.kind !== "cancel") sessions.get(message.queryId)?.accept(message);
  else {
    listQueries.get(message.queryId)?.abort(QUERY_CANCELLED_ERROR);
    void sessions.get(message.queryId)?.cancel(QUERY_CANCELLED_ERROR);
  }
}
