import { expect, test } from "vitest";
import { encodeJson } from "#base/json-bytes";
import type { AllowedCallers, NodeRpcServiceName } from "#base/service-table";
import { callerOf } from "../../../../cluster/transport/callers.ts";
import type { NodeIdentity } from "../../../../cluster/transport/hello.ts";
import { LocalServices } from "../../../../cluster/transport/local-services.ts";

const MEMBER: NodeIdentity = {
  clusterName: "c",
  clusterFingerprint: 7n,
  nodeId: 3,
  generation: 1,
  advertisedAddress: "http://n3:5122",
};
/** A node that was started and belongs to no cluster. */
const NEWCOMER: NodeIdentity = { ...MEMBER, clusterFingerprint: 0n, nodeId: 0 };
const TOOL: NodeIdentity = { ...NEWCOMER, clusterName: "", generation: 0, advertisedAddress: "" };
/** A service for each kind of callers. */
const SERVICE_FOR = {
  members: "cluster.report",
  joining: "cluster.join",
  tools: "cluster.status",
} as const satisfies Record<AllowedCallers, NodeRpcServiceName>;
const KINDS = Object.keys(SERVICE_FOR) as AllowedCallers[];
const UNHEARD = { onAbandoned: () => undefined };

test.each([
  ["a member", MEMBER, ["members", "joining", "tools"]],
  ["a node that joins", NEWCOMER, ["joining", "tools"]],
  ["a tool", TOOL, ["tools"]],
])("%s reaches the handlers that are for it, and no other", async (_name, identity, expected) => {
  const services = new LocalServices();
  const reached: string[] = [];
  for (const kind of KINDS) {
    services.register(SERVICE_FOR[kind], async (payload) => {
      reached.push(kind);
      return payload;
    });
  }

  const caller = callerOf(identity);
  for (const service of Object.values(SERVICE_FOR)) {
    await services.run({ service, caller }, new Uint8Array(), UNHEARD).catch(() => undefined);
  }

  expect(reached).toEqual(expected);
});

test("a refusal says who may call", async () => {
  const services = new LocalServices();
  services.register("cluster.join", async (payload) => payload);

  const call = { service: "cluster.join", caller: callerOf(TOOL) };
  const answer = services.run(call, new Uint8Array(), UNHEARD);

  await expect(answer).rejects.toMatchObject({
    code: "CALLER_REFUSED",
    message:
      '"cluster.join" may be called by a member of this cluster or a node that joins, ' +
      "and this caller is a tool",
  });
});

/** What becomes of a request: its refusal, or who has seen it. */
async function fateOf(service: NodeRpcServiceName, request: object, from = TOOL): Promise<string> {
  const services = new LocalServices();
  const seen: string[] = [];
  services.register(service, async (payload) => {
    seen.push("handler");
    return payload;
  });
  services.witness = {
    refused: () => undefined,
    carryOut(_call, run) {
      seen.push("witness");
      return run();
    },
  };
  const answer = services.run({ service, caller: callerOf(from) }, encodeJson(request), UNHEARD);
  await answer.catch((error: Error) => seen.push(error.message));
  return seen.join(" ");
}

test.each([{ dry_run: true }, { isDryRun: true }, { dryRun: 1 }, { "Dry-Run": "yes" }])(
  "a service without a dry run refuses %j, from whomever",
  async (request) => {
    for (const from of [TOOL, NEWCOMER, MEMBER]) {
      expect(await fateOf("keys.destroy", request, from)).toMatch(/^Nothing .* has no dry run/);
    }
  },
);

test("a service with a dry run takes only its own word for it", async () => {
  expect(await fateOf("config.set", { isDryRun: true })).toBe("witness handler");
  expect(await fateOf("config.set", { dry_run: true })).toMatch(/^Nothing .*"isDryRun": true$/);
  expect(await fateOf("config.set", { isDryRun: "true" })).toMatch(/^Nothing was done/);
  expect(await fateOf("keys.destroy", { isDryRun: false })).toBe("witness handler");
});

test("a tool that greets as a node that joins is recorded as well", async () => {
  expect(await fateOf("keys.destroy", {}, NEWCOMER)).toBe("witness handler");
  expect(await fateOf("keys.destroy", {}, MEMBER)).toBe("handler");
});

test("a request has 64 KiB, unless its service has declared more", async () => {
  const sized = (bytes: number) => ({ a: "x".repeat(bytes - '{"a":""}'.length) });

  expect(await fateOf("keys.list", sized(65_536))).toBe("witness handler");
  expect(await fateOf("keys.list", sized(65_537))).toMatch(/^keys.list takes at most 65536/);
  expect(await fateOf("cluster.join", sized(65_537), NEWCOMER)).toMatch(/at most 65536/);
  expect(await fateOf("metadata.put", sized(65_537))).toBe("witness handler");
});

test("roles hold without a witness, for all but members and the search for one", async () => {
  const services = new LocalServices({ refusalOf: () => "no role" });
  services.register("cluster.provision", async (payload) => payload);
  const ask = (from: NodeIdentity, request: object) =>
    services
      .run({ service: "cluster.provision", caller: callerOf(from) }, encodeJson(request), UNHEARD)
      .then(
        () => "done",
        ({ message }: Error) => message,
      );

  const asked = [ask(TOOL, {}), ask(NEWCOMER, {}), ask(MEMBER, {}), ask(TOOL, { isDryRun: true })];

  expect(await Promise.all(asked)).toEqual(["no role", "no role", "done", "done"]);
});
