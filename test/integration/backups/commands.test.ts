// The commands for backups, as processes, beside a production node that works all the time.
import { randomBytes } from "node:crypto";
import {
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  truncateSync,
  watch,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import {
  decodeBackupFile,
  documentFromBase64,
  documentsSchema,
  documentToBase64,
  encodeBackupFile,
} from "#backup/backups/backup-format";
import { findFreePorts } from "#fixtures/free-ports";
import { NodeProcess } from "#fixtures/node-process";
import { runBuilt } from "#fixtures/run-built";
import { startGreeter } from "#fixtures/sample/greeter";
import { registerSample } from "#fixtures/sample/registration";
import { StetProcess } from "#fixtures/stet-process";
import { decodeKeyDocument, encodeKeyDocument } from "#security/encryption/key-document-codec";
import { openMasterKeys } from "#security/encryption/master-key";
import { withReceipts } from "../../unit/security/encryption/aged-keys.ts";
import { stub } from "../../unit/stub.ts";

const folder = mkdtempSync(join(tmpdir(), "stet-backup-commands-"));
const store = join(folder, "store");
const temporary = join(folder, "tmp");
const started: StetProcess[] = [];
let production: NodeProcess;
/** Between the second call and the third. */
let moment: string;
/** Commands take turns, so that one process runs them all. */
let lastCommand: Promise<unknown> = Promise.resolve();

function environment() {
  return { TMPDIR: temporary, TZ: "Asia/Kolkata", RESTATE_ADMIN_URL: production.admin };
}

/** For a command that runs a node. */
function start(...words: readonly string[]): StetProcess {
  started.push(new StetProcess(words, { folder, environment: environment() }));
  return started.at(-1) as StetProcess;
}

async function stet(...words: readonly string[]) {
  const ended = lastCommand.then(() => runBuilt(words, { cwd: folder, env: environment() }));
  lastCommand = ended;
  const { exitCode, stdout, stderr } = await ended;
  return { exitCode, output: stdout + stderr };
}

async function stetWithNode(...words: readonly string[]) {
  const command = start(...words);
  return { exitCode: await command.whenEnded(), output: command.output };
}

async function get(url: string, request?: object) {
  const headers = { "content-type": "application/json", accept: "application/json" };
  const answer = await fetch(
    url,
    request && { method: "POST", headers, body: JSON.stringify(request) },
  );
  return { status: answer.status, text: await answer.text() };
}

async function count(key: string): Promise<void> {
  const answer = await fetch(`${production.ingress}/Counter/${key}/add`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: "1",
  });
  expect(answer.status, await answer.text()).toBe(200);
}

/** Resolves with a moment of the archive that has everything which was answered so far. */
async function whenArchived(): Promise<string> {
  const now = new Date().toISOString();
  const until = async (): Promise<string> => {
    const { text } = await get(`${production.admin}/stet/cluster/backups.status`, {});
    return JSON.parse(text).archive?.until ?? "";
  };
  // A change, so that there is another cut.
  await fetch(`${production.ingress}/Counter/first/get`, { method: "POST" });
  await expect.poll(async () => (await until()) > now).toBe(true);
  return await until();
}

let stopGreeter: () => void;

beforeAll(async () => {
  mkdirSync(temporary);
  const [port = 0] = await findFreePorts(1);
  stopGreeter = await startGreeter(port, () => {});
  production = await NodeProcess.start({
    settings: {
      DEFAULT_NUM_PARTITIONS: "2",
      STET_BACKUP__DESTINATION: `file://${store}`,
      STET_BACKUP__CONTINUOUS: "true",
      STET_BACKUP__ARCHIVE_INTERVAL: "100ms",
    },
  });
  await registerSample(production.admin, port);
  await production.whenSaid("Backup completed");
  const { ingress, admin, node } = production;
  writeFileSync(
    join(folder, "production.toml"),
    `node-name = "node-1"
     cluster-name = "test"
     base-dir = "${join(production.folder, "data")}"
     bind-address = "${new URL(node).host}"
     advertised-address = "${node}"
     metadata-client.addresses = ["${node}"]
     ingress.bind-address = "${new URL(ingress).host}"
     admin.bind-address = "${new URL(admin).host}"
     backup.destination = "file://${store}"`,
  );
});

afterAll(async () => {
  await Promise.all(started.map((command) => command.end("SIGKILL")));
  await production?.dispose();
  stopGreeter();
  rmSync(folder, { recursive: true });
});

test("a backup is created, and shows in the list, the status, the health and the metrics", async () => {
  await count("first");
  // Small parts are no objects of their own.
  await get(`${production.ingress}/Greeter/greet/send?delay=1h`, { name: "x".repeat(4_000) });

  const created = await stet("backup", "create", "--name", "one");

  expect(created).toEqual({ exitCode: 0, output: expect.stringMatching(/"one" has .* \+05:30/) });
  await count("second");
  moment = await whenArchived();
  await count("third");
  await whenArchived();
  const [list, status] = await Promise.all([
    stet("backup", "list", "--from", "store"),
    stet("cluster", "status"),
  ]);
  expect(list.output).toMatch(/\none .*any moment\n {2}from /s);
  expect(status.output).toContain('Last: "one"');
  const health = JSON.parse((await get(`${production.node}/health`)).text);
  expect(health).toMatchObject({ backup: { result: "succeeded" }, problems: [] });
  expect((await get(`${production.node}/metrics`)).text).toMatch(/^stet_backup_retained\S* 2$/m);
});

test("verify --start counts what the backup holds, and leaves nothing behind", async () => {
  const { exitCode, output } = await stetWithNode("backup", "verify", "one", "--start", "--json");

  expect(exitCode, output).toBe(0);
  expect(JSON.parse(output)).toMatchObject({
    name: "one",
    contents: { invocations: { completed: 1, scheduled: 1 }, stateKeys: 1, deployments: 1 },
  });
  expect(readdirSync(temporary).filter((name) => name.startsWith("stet-"))).toEqual([]);
});

test("verify --start leaves nothing behind after Ctrl-C either", async () => {
  const hasFolder = Promise.withResolvers<void>();
  const watcher = watch(temporary, (_, name) => {
    if (name?.startsWith("stet-verify-") === true) hasFolder.resolve();
  });
  const command = start("backup", "verify", "--start");
  await hasFolder.promise;
  watcher.close();

  await command.end();

  expect(readdirSync(temporary).filter((name) => name.startsWith("stet-"))).toEqual([]);
});

test("a drill with production's configuration has the moment, runs nothing, and stays apart", async () => {
  const drill = start("backup", "restore", "--at", moment, "--paused", "-c", "production.toml");
  await drill.whenSaid("Throw it away");
  const admin = /--admin (\S+)/.exec(drill.output)?.[1];
  const ingress = /Calls +(http:\/\/[^/\s]+)/.exec(drill.output)?.[1];

  const keys = await get(`${admin}/query`, { query: "SELECT service_key FROM state ORDER BY 1" });

  expect(JSON.parse(keys.text).rows).toEqual([{ service_key: "first" }, { service_key: "second" }]);
  expect((await get(`${ingress}/Counter/first/get`, {})).status).toBe(503);
  const own = JSON.parse((await get(`${admin}/stet/cluster`)).text);
  const original = JSON.parse((await get(`${production.admin}/stet/cluster`)).text);
  expect(own.restoredFrom).toMatchObject({ name: "one", time: moment });
  const restored = JSON.parse((await get(`${admin}/stet/cluster/cluster.restored`, {})).text);
  expect(restored.backup).toEqual(own.restoredFrom);
  expect(own.clusterFingerprint).not.toBe(original.clusterFingerprint);
  expect(original).toMatchObject({ nodes: [{ generation: 1 }], problems: [] });
  expect(await get(`${admin}/stet/cluster/backups.create`, {})).toMatchObject({
    text: expect.stringContaining("backup.destination"),
  });
  const inDrill = (line: string) => stet(...line.split(" "), "--yes", "--admin", `${admin}`);
  await inDrill("cluster resume");
  await inDrill(`change-feed enable --export-to file://${join(folder, "changes")}`);
  await fetch(`${ingress}/Counter/first/get`, { method: "POST" });
  expect.soft((await inDrill("change-feed export")).output).toContain("a drill exports nothing");
  expect.soft(globSync(join(folder, "changes/**/*.parquet"))).toEqual([]);
  expect(await drill.end()).toBe(0);
  expect(readdirSync(join(store, "backups"))).toEqual([original.clusterFingerprint]);
  const data = /^Data: (.*)/m.exec(drill.output)?.[1] ?? "";
  expect(existsSync(data)).toBe(true);

  expect(await stetWithNode("server", "-c", "production.toml", "--base-dir", data)).toEqual({
    exitCode: 1,
    output: expect.stringMatching(/^\[DATA_DIRECTORY_MISMATCH\] .* restore drill.*node-1.\.drill"/),
  });
  const other = ["-c", "production.toml", "--base-dir", data, "--node-name", "other"];
  expect(await stetWithNode("server", ...other)).toEqual({
    exitCode: 1,
    output: expect.stringMatching(/^\[DATA_DIRECTORY_MISMATCH\] .*node-1" is from a restore drill/),
  });
  expect(existsSync(join(data, "other"))).toBe(false);
});

test("a restore refuses production's folder, and does not run unpaused without a yes", async () => {
  const [replacing, running] = await Promise.all([
    stet("backup", "restore", "--replace", "--paused", "-c", "production.toml"),
    stet("backup", "restore", "--base-dir", "unasked"),
  ]);

  expect(replacing).toEqual({ exitCode: 1, output: expect.stringContaining("is not empty") });
  expect(running).toEqual({ exitCode: 2, output: expect.stringContaining("add --yes") });
  expect(existsSync(join(folder, "unasked"))).toBe(false);
});

test("a restore that replaces a cluster says how many copies the new one keeps", async () => {
  const words = ["backup", "restore", "--replace", "--base-dir", "replaced", "--dry-run"];

  const [usual, chosen] = await Promise.all([stet(...words), stet(...words, "--replication", "2")]);

  expect(usual.output).toContain("Replication: {node: 1}, whatever the old cluster had");
  expect(chosen.output).toContain("Replication: {node: 2}\n");
});

test("verify, list and restore say that the catalog and the newest backup are damaged", async () => {
  await stet("backup", "create", "--name", "newest");
  const copy = join(folder, "copy");
  await production.end();
  cpSync(store, copy, { recursive: true, filter: (path) => !path.endsWith("/log") });
  const damage = (pattern: string) =>
    truncateSync(
      globSync(join(copy, "backups/*", pattern))
        .sort()
        .at(-1) ?? "",
      90,
    );
  const run = (...words: string[]) => stet("backup", ...words, "--from", copy);

  damage("catalog.json");
  const withoutCatalog = await run("verify");
  damage("manifests/*");

  const outcome = (exitCode: number, text: RegExp) => ({
    exitCode,
    output: expect.stringMatching(text),
  });
  expect(withoutCatalog).toEqual(outcome(0, /catalog\.json" cannot be used/));
  expect(withoutCatalog.output).not.toContain("intact");
  const refused = outcome(1, /manifests.* cannot be used.*name the backup "one"/s);
  expect(await run("verify")).toEqual(refused);
  expect(await run("restore", "--dry-run")).toEqual(refused);
  expect(await run("list")).toEqual(outcome(0, /Warning: .*manifests.* cannot be used/));
  expect(await run("restore", "one", "--dry-run")).toEqual(outcome(0, /Warning: .*manifests/));
  expect(await run("verify", "one")).toEqual(outcome(0, /Warning: .*manifests/));
});

test("without a cluster, verify finds a damaged part, and a restore leaves no folder", async () => {
  await production.end();
  for (const part of globSync(join(store, "backups/*/parts/*/*"))) writeFileSync(part, "damaged");

  const outcomes = await Promise.all([
    stet("backup", "verify", "one", "--from", store),
    stetWithNode("backup", "restore", "one", "--from", store, "--paused", "--base-dir", "damaged"),
  ]);

  const failure = { exitCode: 1, output: expect.stringContaining("its checksum is wrong") };
  expect(outcomes).toEqual([failure, failure]);
  expect(existsSync(join(folder, "damaged"))).toBe(false);
});

/** Gives the keys of the backups so many receipts. Beyond 1,000, they have another stored form. */
async function addReceipts(place: string, masterKeyFile: string, count: number): Promise<void> {
  const file = join(place, ...globSync("**/keys.json", { cwd: place }));
  const masters = openMasterKeys(stub({ masterKeyFile }));
  const stored = decodeBackupFile(readFileSync(file), file, documentsSchema);
  const changed = stored.map(documentFromBase64).map(async ({ name, contents }) => {
    if (name !== "schema/keys") return { name, contents, version: 1 };
    const aged = withReceipts(await decodeKeyDocument(contents, masters), count);
    return { name, contents: await encodeKeyDocument(aged, masters), version: 1 };
  });
  writeFileSync(file, encodeBackupFile((await Promise.all(changed)).map(documentToBase64)));
}

test.each([0, 1_001])(
  "verify and restore open a backup with %i destroyed keys by its master key",
  async (count) => {
    const place = join(folder, `encrypted-${count}`);
    const configOf = (name: string): string => {
      writeFileSync(join(folder, `${name}.key`), randomBytes(32).toString("base64"));
      const lines = `backup.destination = "file://${place}"\nencryption.master-key-file = "${name}.key"`;
      writeFileSync(join(folder, `${name}.toml`), lines);
      return `${name}.toml`;
    };
    const [right, wrong] = [configOf("right"), configOf("wrong")];
    const node = await NodeProcess.start({
      settings: {
        DEFAULT_NUM_PARTITIONS: "1",
        STET_BACKUP__DESTINATION: `file://${place}`,
        STET_ENCRYPTION__MASTER_KEY_FILE: join(folder, "right.key"),
      },
    });
    await node.whenSaid("Backup completed");
    await node.dispose();
    if (count > 0) await addReceipts(place, join(folder, "right.key"), count);

    const results = await Promise.all([
      stet("backup", "verify", "-c", right),
      stet("backup", "verify", "--from", place),
      stet("backup", "verify", "-c", wrong),
      stet("backup", "restore", "-c", wrong, "--dry-run"),
    ]);

    const refusal = {
      exitCode: 1,
      output: expect.stringMatching(/cannot be opened.*you have given/),
    };
    expect(results).toEqual([
      { exitCode: 0, output: expect.stringContaining("The backup is intact") },
      { exitCode: 0, output: expect.stringMatching(/master key file-\w+, which was not tried/) },
      refusal,
      refusal,
    ]);
    const drill = start("backup", "restore", "--paused", "--partitions", "2", "-c", right);
    await drill.whenSaid("Throw it away");
    const admin = /--admin (\S+)/.exec(drill.output)?.[1];
    const keys = await get(`${admin}/stet/cluster/keys.list`, {});
    expect(JSON.parse(keys.text).destroyed).toHaveLength(count);
  },
);
