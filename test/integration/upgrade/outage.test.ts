// Today's node takes over from a released one whose workers were down or kept crashing.
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { openRocksDbReader } from "#engine";
import { eventually } from "#fixtures/eventually";
import { PartitionTables } from "#runtime/partition-store/index";
import { fixtureNames } from "../../simulation/stored-data/fixture.ts";
import type { RecordedOutage } from "../../simulation/stored-data/outage/record-outage.ts";
import { documentOf, serveWorker, WORKERS } from "../../simulation/stored-data/outage/services.ts";
import { unpackDirectory } from "../../simulation/stored-data/packed-directory.ts";
import { ServerProcess } from "../../simulation/stored-data/server-process.ts";

const FIXTURES = join(import.meta.dirname, "../../simulation/stored-data/fixtures");
/** By then the suspect's next attempt is due. */
const LATER_MS = 60_000;
const DAY_MS = 86_400_000;

function unpack(name: string): string {
  const directory = mkdtempSync(join(tmpdir(), "stet-outage-"));
  unpackDirectory(readFileSync(join(FIXTURES, name, "outage.json.gz")), directory);
  return directory;
}

/** The status of the invocation of each sleep's timer. */
async function ownersOfSleeps(tables: PartitionTables): Promise<string[]> {
  const owners = [];
  for (const timer of await tables.timers(undefined, 100)) {
    if (timer.kind !== "sleep") continue;
    owners.push((await tables.invocation(timer.invocationId))?.kind ?? "purged");
  }
  return owners;
}

test("the outage of v7 has skipped retries, a suspect, dead timers and compressed values", async () => {
  const directory = unpack("v7");
  const store = await openRocksDbReader(join(directory, "data/upgraded/db"));
  onTestFinished(() => store.close().then(() => rmSync(directory, { recursive: true })));
  const tables = new PartitionTables(store, 0);

  const retries = [];
  for await (const [, call] of tables.invocations())
    if (call.kind === "invoked") retries.push(call.retry);
  const owners = await ownersOfSleeps(tables);
  const log = readFileSync(join(directory, "data/upgraded/log-store/0000000000000001.log"));

  expect({
    skipping: retries.filter((retry) => (retry?.skipped?.count ?? 0) > 0).length,
    suspects: retries.filter((retry) => (retry?.suspicion?.losses ?? 0) >= 2).length,
    deadTimers: owners.filter((kind) => kind === "completed" || kind === "purged").sort(),
    isCompressed: log.includes("005a73f7", 0, "hex") && !log.includes("Logged, line 2000 of"),
  }).toEqual({
    skipping: 150,
    suspects: 1,
    deadTimers: ["completed", "completed", "purged"],
    isCompressed: true,
  });
});

const cases = fixtureNames()
  .filter((name) => existsSync(join(FIXTURES, name, "outage.json.gz")))
  .flatMap((name) => ["data", "backups"].map((source) => ({ name, source })));

describe.each(cases)("the outage of $name, from its $source", ({ name, source }) => {
  const recorded: RecordedOutage = JSON.parse(
    readFileSync(join(FIXTURES, name, "outage-facts.json"), "utf8"),
  );
  const workers = new DisposableStack();
  const attach = (id: string) => server.get(`restate/invocation/${id}/attach`);
  let directory: string;
  let server: ServerProcess;

  function start(afterMs: number): Promise<ServerProcess> {
    const options = { clockMs: recorded.recordedAtMs + afterMs, keepsStreams: true };
    if (source === "data") return ServerProcess.start(join(directory, "data"), options);
    const settings = {
      WORKER__SNAPSHOTS__RESTORE: "new-cluster",
      WORKER__SNAPSHOTS__RESTORE_FROM: pathToFileURL(join(directory, "backups")).href,
    };
    return ServerProcess.start(join(directory, "restored"), { ...options, settings });
  }

  beforeAll(async () => {
    directory = unpack(name);
    server = await start(LATER_MS);
    for (const worker of WORKERS) {
      const { url } = workers.use(await serveWorker(worker, "now"));
      await server.manage("PATCH", `deployments/${recorded.deployments[worker]}`, { uri: url });
    }
  });

  afterAll(async () => {
    await server?.kill();
    workers.dispose();
    rmSync(directory, { recursive: true, force: true });
  });

  test("runs the calls that waited for their worker", async () => {
    const results = await Promise.all(recorded.mails.map(attach));

    expect(results).toEqual(Array.from({ length: 150 }, (_, number) => `sent ${number}`));
  });

  test("ends the suspect, without running its recorded step again", async () => {
    expect(await attach(recorded.suspect)).toBe("loaded then, rendered now");
  });

  test("reads the compressed values", async () => {
    const logged = source === "data" ? documentOf("Logged") : null;

    expect(await attach(recorded.writer)).toBe(documentOf("Stored"));
    expect(await server.call("Desk/stored/read")).toBe(documentOf("Stored"));
    expect(await server.call("Desk/logged/read")).toBe(logged);
  });

  test("loses the timers of ended calls, since a single node finishes its upgrade itself", async () => {
    const folder = join(directory, source === "data" ? "data" : "restored", "upgraded/db");
    const readOwners = async () => {
      const store = await openRocksDbReader(folder);
      return ownersOfSleeps(new PartitionTables(store, 0)).finally(() => store.close());
    };

    const sleeper = expect.stringMatching(/^(invoked|suspended)$/);
    await eventually(async () => expect(await readOwners()).toEqual([sleeper]), 250);
  });

  test("wakes the call whose timer lay among those of ended calls", async () => {
    await server.kill();
    server = await start(31 * DAY_MS);

    expect(await attach(recorded.sleeper)).toBe("awake");
  });
});
