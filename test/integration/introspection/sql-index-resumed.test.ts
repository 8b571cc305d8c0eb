// The copy that answers queries outlives the process, if it belongs to the store that it finds.
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DuckDBInstance } from "@duckdb/node-api";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import type { Introspection } from "#api/introspection/index";
import { decodeJson } from "#base/json-bytes";
import type { InvocationList } from "#core/api-types/lists";
import { parseFilter } from "#core/filter-words/index";
import { openRocksDbEngine } from "#engine";
import { idIn } from "#fixtures/partition-cluster";
import { IndexedCluster, idsFound } from "./indexed-cluster.ts";
import { rowsOf } from "./introspection-harness.ts";

const ALL = "SELECT * FROM sys_invocation ORDER BY id";
/** Written into the file: it is seen if the file was used, and never otherwise. */
const MARK = "from the file";
/** Times of change; an invocation of the same name has ended before, and is purged then. */
const ROUNDS = ["saved", "restarted", "followed", "lost"] as const;
const MARKED = idIn(2, "ended");

let folder: string;
let life: IndexedCluster;
let indexedCluster: Introspection;

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), "resumed-"));
  life = await IndexedCluster.start([1], await openRocksDbEngine(join(folder, "store")));
  indexedCluster = life.open(1, true, join(folder, "mirror"));
  for (const partition of [0, 1, 2, 3]) {
    for (const name of ["ends", "is purged", "is held"]) {
      await life.send(idIn(partition, name), "hold");
    }
    for (const name of ["ended", ...ROUNDS]) {
      const ended = idIn(partition, name);
      await life.send(ended, "echo");
      const { host } = life.cluster.node(1);
      await host.request(ended, { kind: "attach-invocation", invocationId: ended });
    }
  }
  // Builds the copy, and saves it.
  await rowsOf(indexedCluster, ALL);
});

afterEach(async () => {
  await life.close();
  await life.cluster.node(1).engine.close();
  rmSync(folder, { recursive: true, force: true });
});

/** Changes rows of every partition: some are new, some are others, some are gone. */
async function change(round: (typeof ROUNDS)[number]): Promise<void> {
  const { host, invoker } = life.cluster.node(1);
  for (const partition of [0, 1, 2, 3]) {
    const [ends, purged] = [idIn(partition, "ends"), idIn(partition, "is purged")];
    await life.send(idIn(partition, `new ${round}`), "hold");
    // One that has ended between two looks was never seen to run.
    const done = idIn(partition, `done ${round}`);
    await life.send(done, "echo");
    await host.request(done, { kind: "attach-invocation", invocationId: done });
    const old = idIn(partition, round);
    await host.request(old, { kind: "purge-invocation", invocationId: old });
    invoker.finish(ends);
    await host.request(ends, { kind: "attach-invocation", invocationId: ends });
    for (const kind of ["kill-invocation", "purge-invocation"] as const) {
      await host.request(purged, { kind, invocationId: purged }).catch(() => undefined);
    }
  }
}

async function stop(): Promise<void> {
  await indexedCluster.close();
  const { host, engine } = life.cluster.node(1);
  await host.close();
  await engine.close();
}

async function start(): Promise<void> {
  await life.cluster.restart(1, await openRocksDbEngine(join(folder, "store")));
  indexedCluster = life.open(1, true, join(folder, "mirror"));
}

/** The file of the copy, which has two names in turn. */
function copied(): string {
  const names = readdirSync(join(folder, "mirror")).filter((name) => name.endsWith(".db"));
  expect(names).toHaveLength(1);
  return join(folder, "mirror", ...names);
}

/** Changes the file of the copy behind its back. */
async function tamper(statement: string): Promise<void> {
  const database = await DuckDBInstance.create(copied());
  const connection = await database.connect();
  await connection.run(statement);
  connection.closeSync();
  database.closeSync();
}

const mark = () =>
  tamper(`UPDATE invocation SET trace_id = '${MARK}' WHERE id = '${idIn(2, "ended")}'`);

/** Compares the copy with what is right; true if it has come from the file. */
async function isFromFile(expected: readonly Record<string, unknown>[]): Promise<boolean> {
  const found = await rowsOf(indexedCluster, ALL);
  const isMarked = found.some((row) => row["trace_id"] === MARK);
  const withMark = (row: Record<string, unknown>) =>
    isMarked && row["id"] === MARKED ? { ...row, trace_id: MARK } : row;
  expect(found).toEqual(expected.map(withMark));
  expect(found.length).toBeGreaterThan(60);
  const sent = expected.filter((row) => ["hold", "echo"].includes(`${row["target_handler_name"]}`));
  expect(await idsFound(indexedCluster, "input:p handler:hold,echo")).toEqual(
    sent.map(({ id }) => id).sort(),
  );
  return isMarked;
}

/** Stops everything, and starts with the folders as they were, and not as they are then. */
async function crash(meanwhile: () => Promise<void>): Promise<void> {
  await life.cluster.node(1).host.flush();
  for (const name of ["store", "mirror"]) copy(name, `left ${name}`);
  await meanwhile();
  await stop();
  for (const name of ["store", "mirror"]) copy(`left ${name}`, name);
}

function copy(from: string, to: string): void {
  rmSync(join(folder, to), { recursive: true, force: true });
  cpSync(join(folder, from), join(folder, to), { recursive: true });
}

test("goes on after a stop and after a crash, whatever has changed since it was saved", async () => {
  await change("saved");
  await stop();
  await mark();
  await start();
  await change("restarted");
  expect(await isFromFile(await rowsOf(life.open(1, false), ALL))).toBe(true);

  await change("followed");
  await crash(() => change("lost"));
  await start();
  expect(await isFromFile(await rowsOf(life.open(1, false), ALL))).toBe(true);
});

test("is made anew if its file is of no use", async () => {
  copy("store", "older");
  await change("saved");
  await crash(async () => undefined);
  await start();
  // Saves what is newer than the older store.
  const expected = await rowsOf(indexedCluster, ALL);
  await stop();
  await mark();
  copy("older", "store");
  await start();
  expect(await isFromFile(expected)).toBe(false);

  await stop();
  await mark();
  await tamper("UPDATE format SET name = 'another build'");
  await start();
  expect(await isFromFile(expected)).toBe(false);

  await stop();
  await mark();
  const file = readFileSync(copied());
  writeFileSync(copied(), file.fill(7, file.length / 2));
  await start();
  expect(await isFromFile(expected)).toBe(false);

  await stop();
  writeFileSync(copied(), "no database");
  await start();
  expect(await isFromFile(expected)).toBe(false);
});

test("during a first build, a list has the newest of each status, and says so", async () => {
  const listOf = async (words: string) => {
    const filter = parseFilter(words);
    if (!filter.ok) throw new Error(filter.problem);
    const page = { sort: "newest", after: undefined, limit: 500, patienceMs: 0 } as const;
    const answer = await indexedCluster.ask({ kind: "list", terms: filter.terms, ...page });
    const { indexing, invocations } = decodeJson<InvocationList>(answer);
    return { indexing, rows: invocations.map(({ id, state }) => `${id} ${state}`) };
  };
  const SETTLED = "-state:running,queued,failing,waiting";
  const whole = await listOf(SETTLED);
  await indexedCluster.close();
  // The build asks for changes before it reads the store, and again before it ends.
  const { feed } = life.cluster.node(1).host;
  const catchUp = feed.catchUp.bind(feed);
  const [isRead, mayEnd] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  vi.spyOn(feed, "catchUp")
    .mockImplementationOnce(catchUp)
    .mockImplementationOnce(async (withAttempts) => {
      isRead.resolve();
      await mayEnd.promise;
      return catchUp(withAttempts);
    });
  indexedCluster = life.open(1, true, join(folder, "first"));
  const counted = rowsOf(indexedCluster, "SELECT count(*) AS count FROM sys_invocation");
  await isRead.promise;

  const early = await listOf(SETTLED);
  const all = await listOf("");
  const excluding = await listOf("-input:p");
  mayEnd.resolve();

  expect(whole.rows).toContain(`${MARKED} succeeded`);
  expect(early).toEqual({ indexing: expect.objectContaining({ part: 0.75 }), rows: whole.rows });
  expect(all.rows).toContain(`${idIn(0, "is held")} running`);
  expect(new Set(all.rows.map((row) => row.split(" ")[0])).size).toBe(all.rows.length);
  expect(excluding.rows).toEqual([]);
  await counted;
  expect(await listOf(SETTLED)).toEqual({ indexing: null, rows: whole.rows });
});
