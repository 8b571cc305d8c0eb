// Method: three whole nodes under virtual time call the real library, whose step streams to its
// node's ingress. That node is cut off, freezes or returns by a snapshot, or an operator steps in.
import { createEndpointHandler } from "@restatedev/restate-sdk/fetch";
import { expect, test } from "vitest";
import { assertPresent } from "#base/assert";
import * as stet from "#libraries/handlers/index";
import { BackedUpBank } from "./nodes/backed-up-bank.ts";
import { leaderOf } from "./nodes/node-checks.ts";
import { discover, SdkAttempt, withVirtualRuntime } from "./nodes/sdk-endpoint.ts";
import type { SimServer } from "./nodes/sim-server.ts";

interface Scene {
  readonly bank: BackedUpBank;
  readonly former: SimServer;
  readonly others: readonly SimServer[];
  /** What the runs of the step have done, in order. */
  readonly runs: string[];
  /** Is called once, just before the first run of the step asks for its draft. */
  beforeStep: () => void;
  ask(method: string, path: string, json?: unknown): Promise<string>;
}

async function play(script: (scene: Scene) => Promise<void>): Promise<void> {
  const speak = (seconds: number) => async (draft: stet.Draft<string>) => {
    scene.runs.push("start");
    for (let second = 0; second < seconds; second++) {
      await bank.deployment.pause(1_000);
      draft.append("word");
    }
    scene.runs.push("end");
    return "spoken";
  };
  const speaker =
    (options: object) => async (context: stet.Context<string | undefined>, seconds: number) => {
      const stream = context.stream("answer");
      const result = await stream.run("speak", speak(seconds), options);
      await stream.close();
      return result;
    };
  const answer = speaker({ timeout: { seconds: 60 }, maxRetryAttempts: 1 });
  const handlers = { answer, retry: speaker({}), twice: speaker({ maxRetryAttempts: 2 }) };
  const services = [stet.service({ name: "Chat", scope: "none", handlers })];
  const serve = createEndpointHandler({ services, bidirectional: true, logger: () => undefined });
  const bank: BackedUpBank = await BackedUpBank.start({
    seed: 1,
    machines: 3,
    settings: { nodeCopies: 3, partitionCount: 1, groupLimits: { keptTailBytes: 0 } },
    endpoint: {
      path: "/chat/",
      manifest: await discover(serve),
      start: (deployment) => (connection) => new SdkAttempt(deployment, connection, serve),
    },
  });
  const { world, cluster } = bank;
  await world.runFor(10_000);
  const former = assertPresent(leaderOf(cluster.servers, 0), "the partition is led");
  const others = cluster.servers.filter((server) => server !== former);
  const ask: Scene["ask"] = async (method, path, json) => {
    const asked = assertPresent(others[0], "there are three nodes").ask({
      port: "ingress",
      method,
      path,
      json,
    });
    return Buffer.from((await world.settle(asked, 120_000))?.body ?? "").toString();
  };
  const scene: Scene = { bank, former, others, runs: [], beforeStep: () => undefined, ask };
  await withVirtualRuntime(
    world,
    () => cluster.servers,
    async () => {
      const post = globalThis.fetch;
      globalThis.fetch = (url, init) => {
        scene.beforeStep();
        scene.beforeStep = () => undefined;
        return post(url, init);
      };
      const uri = "http://chat:9080/chat/";
      await world.settle(bank.caller().administer("POST /deployments", { uri }), 60_000);
      await script(scene);
    },
  );
}

/** Holds the first request for a draft back, as a proxy may, until the next run has its draft. */
function delayBegin({ bank }: Scene): void {
  const post = globalThis.fetch;
  let isFirst = true;
  globalThis.fetch = async (url, init) => {
    if (!isFirst) return await post(url, init);
    isFirst = false;
    bank.world.after(10_000, () => void post(url, { ...init, signal: null }));
    throw new Error("the proxy has hung up");
  };
}

test.each(["retry", "twice"])(
  "in %s, a late request for a draft does not end the next run",
  (name) =>
    play(async (scene) => {
      delayBegin(scene);

      const result = await scene.ask("POST", `/Chat/${name}`, 25);

      expect([result, scene.runs]).toEqual(['"spoken"', ["start", "end"]]);
    }),
);

test.each([
  [
    "is cut off",
    ({ bank, former, others }: Scene) => {
      bank.cluster.cut([former], others);
      bank.world.after(15_000, () => bank.cluster.faults.heal());
    },
  ],
  [
    "freezes",
    ({ bank, former }: Scene) => {
      former.freeze();
      bank.world.after(15_000, () => former.thaw());
    },
  ],
])("a run whose node %s before its draft does not end the next run", (_, harm) =>
  play(async (scene) => {
    scene.beforeStep = () => harm(scene);

    const result = await scene.ask("POST", "/Chat/answer", 25);

    expect([result, scene.runs]).toEqual(['"spoken"', ["start", "end"]]);
  }),
);

test("a step keeps its timeout after its node has installed a snapshot", () =>
  play(async ({ bank: { world, cluster }, former, others, runs, ask }) => {
    const { invocationId } = JSON.parse(await ask("POST", "/Chat/answer/send", 1_000));
    await world.runFor(5_000);
    const { snapshots } = cluster;

    former.hangDisk(true);
    await world.runFor(20_000);
    for (const { host } of others) void host?.cutLog(0, Number.POSITIVE_INFINITY);
    await world.runFor(1_000);
    former.hangDisk(false);
    await world.runUntil(() => cluster.snapshots > snapshots, 30_000, "a snapshot");

    const result = await ask("GET", `/restate/attach/${invocationId}`);
    expect([JSON.parse(result).code, runs]).toEqual([408, ["start"]]);
  }));

test.each(["by hand", 7, null, { refusal: null, draft: "mine" }])(
  "an operator gives a step the result %j, and its draft is dropped",
  (value) =>
    play(async ({ bank, runs, ask }) => {
      const { invocationId: id } = JSON.parse(await ask("POST", "/Chat/answer/send", 1_000));
      await bank.world.runFor(5_000);

      const route = `POST /stet/invocations/${id}/complete`;
      await bank.world.settle(bank.caller().administer(route, { step: "speak", value }), 10_000);

      const result = JSON.parse(await ask("GET", `/restate/attach/${id}`));
      const messages = await ask("GET", "/stet.streams/answer?offset=-1&view=committed");
      expect([result, messages, runs]).toEqual([value, "[]", ["start"]]);
    }),
);
