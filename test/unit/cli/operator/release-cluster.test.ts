// What "stet cluster release" says of the pause, and of what the restore has lost.
import type { Command } from "commander";
import { describe, expect, test } from "vitest";
import { createTestProgram, runCommand, status } from "./fake-cluster.ts";

test.each([
  [true, "The cluster works now."],
  [false, "The cluster was not paused: nothing to do."],
])("a release says whether there was a pause (%s)", async (wasPaused, text) => {
  const answers = { "cluster.release": () => ({ wasPaused }) };

  const outcome = await runCommand("cluster release", { answers });

  expect(outcome).toMatchObject({ exitCode: 0, printed: expect.stringContaining(text) });
});

test("a dry run says that there is no pause, unless the server cannot tell", async () => {
  const known = await runCommand("cluster resume --dry-run", {
    answers: { "cluster.held": () => ({}) },
  });
  const unknown = await runCommand("cluster resume --dry-run", { answers: {} });

  expect(known.printed).toBe("The cluster is not paused: nothing to do.");
  expect([unknown.exitCode, unknown.printed]).toEqual([0, ""]);
});

test.each([
  ["cluster release", "cluster.release", { wasPaused: true }],
  ["cluster resume", "cluster.release", { wasPaused: true }],
  ["cluster finish-upgrade", "cluster.finishUpgrade", { format: 5, previousFormat: 4 }],
])("%s asks where somebody is, and acts at once in scripts", async (words, service, reply) => {
  const answers = { [service]: () => reply };
  const isDone = async (line: string, typed?: readonly string[]) => {
    const { calls } = await runCommand(line, { answers, ...(typed && { typed }) });
    return calls.some((call) => call.service === service);
  };

  expect(await isDone(words, ["n"])).toBe(false);
  expect(await isDone(words, ["y"])).toBe(true);
  expect(await isDone(`${words} --yes`, [])).toBe(true);
  expect(await isDone(words)).toBe(true);
});

test.each([
  [4, 0, "nothing to do"],
  [5, 1, "node N1 runs an earlier build"],
])("finish-upgrade at format 4, beside a node that knows %i", async (format, exitCode, text) => {
  const [first, second] = status().nodes;
  const nodes = [first, { ...second, report: { ...second?.report, format } }];
  const answers = {
    "cluster.finishUpgrade": () => ({ format: 4, previousFormat: 4 }),
    "cluster.status": () => ({ ...status(), nodes }),
  };

  const outcome = await runCommand("cluster finish-upgrade", { answers });

  expect(outcome.exitCode).toBe(exitCode);
  expect(outcome.printed + outcome.noted).toContain(text);
});

describe("finish-upgrade names the metadata that begins to apply", () => {
  const effects = [{ subject: "Chat", text: "state expires after 6 minutes without a write" }];
  const services = [{ name: "Chat", deploymentId: "dp_1", effects }];
  const line = "Chat: state expires after 6 minutes without a write (dp_1)";
  const answers = {
    "cluster.upgradePlan": () => ({ format: 4, newestFormat: 6, services }),
    "cluster.finishUpgrade": () => ({ format: 6, previousFormat: 4 }),
    "cluster.status": () => {
      const [first, second] = status().nodes;
      return {
        nodes: [
          { ...first, report: { format: 6 } },
          { ...second, report: { format: 5 } },
        ],
      };
    },
  };

  test.each([
    ["before it asks", "", { typed: ["n"] }],
    ["in a dry run", "--dry-run", {}],
  ])("%s", async (_when, flag, more) => {
    const { printed, calls } = await runCommand(`cluster finish-upgrade ${flag}`, {
      answers,
      ...more,
    });

    expect(printed).toContain(line);
    expect(calls.map(({ service }) => service)).not.toContain("cluster.finishUpgrade");
  });

  test("and goes on in a script", async () => {
    const dry = await runCommand("cluster finish-upgrade --dry-run --json", { answers });
    const { printed, exitCode } = await runCommand("cluster finish-upgrade --json", { answers });

    expect(JSON.parse(dry.printed)).toMatchObject({ services, waitsFor: [2], dry_run: true });
    expect([exitCode, JSON.parse(printed)]).toEqual([
      0,
      { format: 6, previousFormat: 4, services },
    ]);
  });

  test("or says that an earlier release cannot tell", async () => {
    const { "cluster.upgradePlan": _unknown, ...older } = answers;

    const dry = await runCommand("cluster finish-upgrade --dry-run", { answers: older });
    const real = await runCommand("cluster finish-upgrade", { answers: older });

    expect([dry.exitCode, real.exitCode]).toEqual([1, 0]);
    expect(real.noted).toContain("Could not look for metadata");
  });
});

test("names release only those services, and the answer says what is still held", async () => {
  const pause = { released: ["Cart", "Stock"], held: ["Mail"] };
  const answers = { "cluster.releaseServices": () => ({ wasPaused: true, pause }) };

  const { calls, printed } = await runCommand("cluster release Cart Stock", { answers });

  expect(calls.filter(({ service }) => service.startsWith("cluster.release"))).toMatchObject([
    { service: "cluster.releaseServices", request: { services: ["Cart", "Stock"] } },
  ]);
  expect(printed).toContain("Resumed services: Cart, Stock\nHeld services: Mail");
});

test("every command for a cluster takes --yes", () => {
  const leaves = (command: Command): readonly Command[] =>
    command.commands.length === 0 ? [command] : command.commands.flatMap(leaves);
  // The command `add` prints JSON too, but works on an app's files.
  const groups = createTestProgram({}).program.commands.filter((each) => each.name() !== "add");
  const isForCluster = ({ options }: Command) => options.some(({ long }) => long === "--json");
  const without = groups
    .flatMap(leaves)
    .filter(isForCluster)
    .filter(({ options }) => !options.some(({ short }) => short === "-y"));

  expect(without.map((command) => command.name())).toEqual([]);
});

describe("a release tells what the restore has lost", () => {
  const snapshots = {
    oldest: { partitionId: 3, createdAt: "2026-12-22T08:00:00.000Z" },
    newest: { partitionId: 7, createdAt: "2026-12-22T08:00:48.000Z" },
    passedOver: ["snap_1 of 2026-12-22T09:00:00.000Z: its checksum is wrong"],
  };
  const lostWaits = { count: 12, invocations: ["inv_1", "inv_2"], part: 1 };

  test("when the search is over, for people and for scripts", async () => {
    const parts = [0.5, 1, 1];
    const answers = {
      "cluster.release": () => ({ wasPaused: true }),
      "cluster.restored": () => ({ snapshots, lostWaits: { ...lostWaits, part: parts.shift() } }),
    };

    const { exitCode, printed } = await runCommand("cluster release", { answers });

    expect(exitCode).toBe(0);
    expect(printed).toContain("48s apart");
    expect(printed).toContain(
      "12 invocations wait for a result that will never come, such as inv_1, inv_2.",
    );
    expect(printed).toContain("stet invocations list waits:lost");
    expect(printed).toContain("its checksum is wrong");
    const json = await runCommand("cluster release --json", { answers });
    expect(JSON.parse(json.printed)).toEqual({ wasPaused: true, snapshots, lostWaits });
  });

  test("without a release, if only that is asked for", async () => {
    const answers = { "cluster.restored": () => ({ snapshots, lostWaits }) };

    const { exitCode, calls } = await runCommand("cluster release --dry-run", { answers });

    expect(exitCode).toBe(0);
    expect(calls.map(({ service }) => service)).toEqual(["cluster.held", "cluster.restored"]);
  });

  test("as far as it is known: the release counts all the same", async () => {
    const answers = { "cluster.release": () => ({ wasPaused: true }) };

    const { exitCode, printed, noted } = await runCommand("cluster release", { answers });

    expect({ exitCode, printed }).toMatchObject({ exitCode: 0, printed: "The cluster works now." });
    expect(noted).toContain("Could not look for calls that were lost");
  });
});
