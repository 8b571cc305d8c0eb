// Where commands for operators ask: the admin API, and the node port where that does not answer.
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, describe, expect, test } from "vitest";
import { ADMIN_API_TARGET, findOperatorTargets, type TargetFlags } from "#cli/admin/admin-address";
import { AdminClient } from "#cli/admin/admin-client";
import { ClusterClient } from "#cli/operator/cluster-client";
import { type Answers, type FakeAdmin, Refusal, startAdmin } from "../admin/fake-admin.ts";
import { refuse } from "./fake-cluster.ts";

const NODE = "http://127.0.0.1:5122";
const folder = mkdtempSync(join(tmpdir(), "stet-places-"));
writeFileSync(join(folder, "config.toml"), '[far]\nadmin_base_url = "http://far:9070"\n');
afterAll(() => rmSync(folder, { recursive: true }));

describe("a command for operators asks", () => {
  const both = [ADMIN_API_TARGET, NODE];
  test.each<[string, TargetFlags, Record<string, string>, readonly unknown[]]>([
    ["the admin API of this machine, then its node port", {}, {}, both],
    ["the same if they are named", {}, { RESTATE_ADMIN_URL: "http://127.0.0.1:9070/" }, both],
    ["no node port beside another admin API", {}, { RESTATE_HOST: "far" }, [ADMIN_API_TARGET]],
    [
      "nor beside one of another port",
      {},
      { RESTATE_ADMIN_URL: "http://localhost:9" },
      [ADMIN_API_TARGET],
    ],
    ["nor beside one of an environment", {}, { RESTATE_ENVIRONMENT: "far" }, [ADMIN_API_TARGET]],
    [
      "only the admin API that is named",
      { admin: NODE },
      { STET_ADDRESS: "http://a:1" },
      [ADMIN_API_TARGET],
    ],
    ["only the environment that is named", { environment: "far" }, {}, [ADMIN_API_TARGET]],
    ["only node ports that are named", { address: "a:1,b:2" }, {}, ["a:1", "b:2"]],
    ["the same of a variable", {}, { STET_ADDRESS: "a:1", RESTATE_HOST: "far" }, ["a:1"]],
    ["for a new cluster the node port", { nodePort: "only" }, { RESTATE_HOST: "far" }, [NODE]],
    ["for its nodes those that are named", { nodePort: "only" }, { STET_ADDRESS: "a:1" }, ["a:1"]],
    ["for recovery the node port first", { nodePort: "first" }, {}, [NODE, ADMIN_API_TARGET]],
    [
      "for recovery the cluster of the others",
      { nodePort: "first" },
      { RESTATE_HOST: "far" },
      [ADMIN_API_TARGET],
    ],
  ])("%s", (_, flags, variables, places) => {
    const own = { RESTATE_CLI_CONFIG_HOME: folder, ...variables };
    expect(findOperatorTargets(flags, own)).toEqual(places);
  });
});

describe("between admin API and node port", () => {
  let admin: FakeAdmin | undefined;
  afterEach(() => admin?.close());

  const probe = "POST /stet/cluster/metadata.list";
  const list = "POST /stet/cluster/nodes.list";

  async function ask(
    answers: Answers | undefined,
    node: "member" | "waiting" | "closed" = "member",
  ) {
    admin = answers && (await startAdmin(answers));
    const url = admin?.url ?? `unix:${folder}/nothing`;
    const times = { connectTimeoutMs: 200, timeoutMs: 5_000 };
    const asked: string[] = [];
    const client = new ClusterClient(() => ({
      ...times,
      endpoints: [ADMIN_API_TARGET, NODE],
      openAdmin: () => {
        return new AdminClient({ ...times, url, token: "", skipsTlsVerify: false, variables: {} });
      },
      runNode: async () => 1,
      openCalls: async () => ({
        callAddress: async ({ service }) => {
          asked.push(service);
          if (node === "closed") refuse("NODE_UNREACHABLE", "ECONNREFUSED");
          if (service === "cluster.provision" && node === "member")
            refuse("ALREADY_PROVISIONED", "");
          return Buffer.from('{"nodes":["of the node port"]}');
        },
        close: async () => undefined,
      }),
    }));
    const answer = await client.call("nodes.list").catch((error: Error) => error);
    return { answer, asked };
  }

  test("the first is asked if it answers", async () => {
    const outcome = await ask({ [probe]: { names: [] }, [list]: { nodes: [] } });

    expect(outcome).toEqual({ answer: { nodes: [] }, asked: [] });
  });

  test.each([
    ["is closed", undefined],
    ["is of a build that does not answer operators", {}],
    ["takes the connection and says nothing", { [probe]: () => new Promise(() => undefined) }],
    ["is overloaded", { [probe]: new Refusal(429, "Too many requests") }],
  ])("the second is asked if the first %s", async (_, answers) => {
    const { answer, asked } = await ask(answers);

    expect(answer).toEqual({ nodes: ["of the node port"] });
    expect(asked).toEqual(["cluster.provision", "nodes.list"]);
  });

  test.each([401, 403])("a refusal with %s is no reason to ask elsewhere", async (status) => {
    const { answer, asked } = await ask({ [probe]: new Refusal(status, "Not you") });

    expect(answer).toMatchObject({ message: "Not you" });
    expect(asked).toEqual([]);
  });

  test("what fails after it was begun is not done a second time", async () => {
    const answers = { [probe]: { names: [] }, [list]: new Refusal(500, "It broke") };
    const { answer, asked } = await ask(answers);

    expect(answer).toMatchObject({ message: "It broke" });
    expect(asked).toEqual([]);
  });

  test("a node without a cluster says so", async () => {
    const mute = { [probe]: () => new Promise(() => undefined) };
    for (const answers of [undefined, mute]) {
      const { answer } = await ask(answers, "waiting");
      expect(answer).toMatchObject({ code: "NOT_PROVISIONED" });
    }
  });

  test("a busy admin API has its whole time where no node port answers", async () => {
    const answers = { [probe]: () => new Promise(() => undefined), [list]: { nodes: [] } };
    const { answer } = await ask(answers, "closed");

    expect(answer).toEqual({ nodes: [] });
  });

  test("where neither answers, both are named with the reason", async () => {
    const { answer } = await ask(undefined, "closed");

    expect(answer).toMatchObject({ code: "UNREACHABLE" });
    expect((answer as Error).message).toMatch(
      /nothing: .*ENOENT.*\n {2}http:.*: nothing listens there$/,
    );
  });
});
