// The commands that ask a cluster about its backups.
import { expect, test } from "vitest";
import type { BackupList, BackupStatus, BackupSummary } from "#core/api-types/backups";
import { refuse, runCommand, status } from "../operator/fake-cluster.ts";

const location = "s3://bucket/prefix/backups/77";
const backup: BackupSummary = {
  name: "one",
  time: "2026-01-31T13:05:00.000Z",
  durationMs: 2_400,
  bytes: 12_300_000_000,
  writtenBytes: 4_200,
  partitionCount: 12,
  build: "1.2.3",
  format: 4,
};
const idle: BackupStatus = { location, count: 1 };
const running = {
  name: "one",
  startedAt: backup.time,
  partitionsDone: 3,
  partitionCount: 12,
  bytes: 9,
};
const list: BackupList = {
  location,
  clusterName: "test",
  clusterFingerprint: "77",
  backups: [backup],
  windows: [{ from: backup.time, until: "2026-01-31T14:05:00.000Z" }],
};

/** Answers with these in turn, and with the last one from then on. */
function creating(states: readonly (BackupStatus | undefined)[], backups: BackupSummary[] = []) {
  const left = [...states];
  return {
    "backups.create": () => ({ name: "one" }),
    "backups.status": () =>
      (left.length > 1 ? left.shift() : left[0]) ?? refuse("PARTITION_UNAVAILABLE", "No leader"),
    "backups.list": () => ({ ...list, backups }),
  };
}

test("create waits through a change of leader until the backup is complete", async () => {
  const answers = creating([{ ...idle, running }, undefined, { ...idle, last: backup }]);

  const outcome = await runCommand("backup create --name one --full --json", { answers });

  expect([outcome.exitCode, JSON.parse(outcome.printed)]).toEqual([0, backup]);
  expect(outcome.calls[0]?.request).toEqual({ name: "one", isFull: true });
});

test.each([
  ["", 0, "create status status status create status"],
  [" --no-wait", 1, "create"],
])("create%s beside an automatic backup ends with %i", async (flag, code, actions) => {
  const busy = { ...idle, running: { ...running, name: "automatic" } };
  const ended = ["automatic", "one"].map((name) => ({ ...idle, last: { ...backup, name } }));
  let tries = 0;
  const create = () => (tries++ === 0 ? refuse("BACKUP_CONFLICT", "One runs") : { name: "one" });
  const answers = { ...creating([busy, busy, ...ended]), "backups.create": create };

  const { exitCode, calls } = await runCommand(`backup create${flag}`, { answers });

  const asked = calls.map(({ service }) => service.replace("backups.", "")).join(" ");
  expect([exitCode, asked]).toEqual([code, actions]);
});

test("create finds its backup behind a later one", async () => {
  const answers = creating([{ ...idle, last: { ...backup, name: "two" } }], [backup]);

  const { exitCode, printed } = await runCommand("backup create", { answers });

  expect([exitCode, printed]).toEqual([0, expect.stringContaining("12.3 GB, of which 4.2 kB")]);
});

test.each([
  [
    { ...idle, failure: { name: "one", time: backup.time, reason: "no space" } },
    "failed: no space",
  ],
  [{ ...idle, last: { ...backup, name: "earlier" } }, "neither runs nor is complete"],
  [undefined, "No leader"],
])("create fails if the backup does not become complete (%#)", async (state, text) => {
  const outcome = await runCommand("backup create", { answers: creating([state]) });

  expect(outcome).toMatchObject({ exitCode: 1, printed: "", noted: expect.stringContaining(text) });
});

test("create shows its progress in the log of a script", async () => {
  const states = [
    ...Array.from({ length: 50 }, () => ({ ...idle, running })),
    { ...idle, last: backup },
  ];

  const { noted } = await runCommand("backup create", { answers: creating(states) });

  expect(noted).toBe("Backing up: 3 of 12 partitions, 9 B");
});

test("create --no-wait asks once", async () => {
  const { exitCode, calls } = await runCommand("backup create --no-wait", {
    answers: creating([]),
  });

  expect([exitCode, calls.length]).toEqual([0, 1]);
});

test.each([
  ["one", ["y"], 0, true],
  ["one --yes", undefined, 0, true],
  ["one", ["n"], 1, false],
  ["one", undefined, 2, false],
  ["one --dry-run", undefined, 0, false],
  ["two --yes", undefined, 1, false],
])("delete %s, answered with %s, ends with %i", async (words, typed, code, isDeleted) => {
  const answers = { "backups.list": () => list, "backups.delete": () => ({ name: "one" }) };

  const outcome = await runCommand(`backup delete ${words}`, { answers, ...(typed && { typed }) });

  expect(outcome.exitCode).toBe(code);
  expect(outcome.calls.some(({ service }) => service === "backups.delete")).toBe(isDeleted);
});

test("delete warns that the other backups may be damaged", async () => {
  const answers = { "backups.list": () => ({ ...list, damage: ["The backup is damaged"] }) };

  const { printed } = await runCommand("backup delete one --dry-run", { answers });

  expect(printed).toContain("are damaged");
});

test("list asks the cluster unless it is told where the backups are", async () => {
  const answers = { "backups.list": () => list };

  const { printed } = await runCommand("backup list", { answers });

  expect(printed).toMatch(/one +2026-\S+ \S+ \S+ +12.3 GB +4.2 kB +2s +12 +1.2.3 +4/);
  expect(printed).toMatch(/any moment\n {2}from 2026-.* to 2026-/);
});

test.each(["create", "list", "delete one --yes"])(
  "%s names the store as a cause if the node does not answer in time",
  async (words) => {
    const wait = () => refuse("CALL_TIMED_OUT", "The node is busy");
    const answers = { "backups.create": wait, "backups.list": wait };

    const { noted } = await runCommand(`backup ${words}`, { answers });

    expect(noted).toMatch(/waiting for the store.*stet cluster status/);
  },
);

test("without a cluster, the error says how to do without one", async () => {
  const { noted } = await runCommand("backup verify", { silent: ["http://127.0.0.1:5122"] });

  expect(noted).toContain("--from PLACE");
});

test.each([
  "backup restore --at soon",
  "backup restore --partitions 0",
  "backup restore --replication many",
  "backup list --from ftp://bucket",
  "backup delete",
])("%s is a mistake", async (words) => {
  expect(await runCommand(words)).toMatchObject({ exitCode: 2, calls: [] });
});

test("a URL with a SAS token is refused without that token", async () => {
  const { noted } = await runCommand("backup list --from https://abc.test/c?sv=1&sig=hush");

  expect(noted).toContain('"https://abc.test/c?***" is not a backup location');
});

test("the status of a cluster has its backups, and what it was restored from", async () => {
  const ago = (minutes: number) => new Date(Date.now() - minutes * 60_000).toISOString();
  const backups: BackupStatus = {
    ...idle,
    intervalMs: 3_600_000,
    last: { ...backup, time: ago(180) },
    failure: { name: "two", time: ago(120), reason: "no space" },
    archive: { until: ago(60), waitingSince: ago(60), failure: "no answer" },
  };
  const restoredFrom = { location: "file:///old", name: "first", time: backup.time };
  const answers = { "cluster.status": () => ({ ...status(), backups, restoredFrom }) };

  const { printed } = await runCommand("cluster status", { answers });

  expect(printed).toContain('Restored from backup "first" at file:///old, as of 2026-');
  expect(printed).toContain(
    [
      `Backups: 1 at ${location}, every 1h`,
      '  Last: "one", 3h ago, 12.3 GB',
      '  Failed: "two", 2h ago: no space',
      "  Log archive: 1h behind: no answer",
    ].join("\n"),
  );
});
