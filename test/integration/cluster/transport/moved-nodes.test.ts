// Method: real sockets, and resolvers that stay outdated. All nodes listen on 127.0.0.1, and a
// node's old address is 127.0.0.2, where its port is closed.
import { afterEach, expect, test } from "vitest";
import { eventually } from "#fixtures/eventually";
import { createMessage } from "#raft";
import type { NodeIdentity, NodeTransportOptions } from "#transport";
import { TestNode } from "./transport-harness.ts";

const SERVICE = "cluster.report";
const NOTHING = new Uint8Array(0);
const TIMEOUT = { timeoutMs: 50_000 };
const JOINING = { nodeId: 0, clusterFingerprint: 0n };
const opened: TestNode[] = [];
const gone = new Set<string>();

afterEach(async () => {
  gone.clear();
  await Promise.all(opened.splice(0).map((each) => each.stop()));
});

async function lookUp(host: string) {
  if (gone.has(host)) throw Object.assign(new Error("ENOTFOUND"), { code: "ENOTFOUND" });
  return [{ address: host.startsWith("moved") ? "127.0.0.2" : "127.0.0.1", family: 4 }];
}

async function start(
  host: string,
  identity: Partial<NodeIdentity>,
  options: Partial<NodeTransportOptions> = {},
): Promise<TestNode> {
  const node = await TestNode.start(identity, { lookUp, ...options });
  const { transport, relay } = node;
  opened.push(node);
  transport.identify({ ...transport.identity, advertisedAddress: `${host}:${relay.port}` });
  transport.register(SERVICE, async () => NOTHING);
  return node;
}

/** Lets a node look for node 2 in vain, as after that node's end. */
async function miss({ transport }: TestNode, { address }: TestNode): Promise<void> {
  transport.setPeer(2, { address, generation: 1 });
  await eventually(() => expect(transport.peers()[0]?.dialError).toBeDefined());
}

function call({ transport }: TestNode, { address }: TestNode): Promise<string> {
  return transport.callAddress({ address, service: SERVICE }, NOTHING, TIMEOUT).then(
    () => "answered",
    (error: { code: string }) => error.code,
  );
}

test.each(["its old address", "no address"])(
  "a node that returns gets messages and snapshots while its name has %s",
  async (answer) => {
    const staying = await start("staying.test", { nodeId: 1 });
    const moved = await start("moved.test", { nodeId: 2, generation: 2 });
    const received: number[] = [];
    moved.transport.onSnapshot(async ({ chunks }) => {
      for await (const chunk of chunks) received.push(...chunk);
    });
    async function* chunks() {
      yield Uint8Array.of(7);
    }
    await miss(staying, moved);
    if (answer === "no address") gone.add("moved.test");

    moved.transport.setPeer(1, { address: staying.address, generation: 0 });
    await staying.untilUp([moved]);
    const snapshot = { nodeId: 2, group: 5, message: createMessage("snapshot", 2) };
    await eventually(() => staying.transport.sendSnapshot(snapshot, chunks()));

    expect(received).toContain(7);
  },
);

test("two nodes that have both moved find each other through a third", async () => {
  const staying = await start("staying.test", { nodeId: 1 });
  const earlier = await start("moved-2.test", { nodeId: 2 });
  const later = await start("moved-3.test", { nodeId: 3 });
  await staying.meet(earlier);

  await later.meet(staying, earlier);

  await eventually(async () => expect(await call(later, earlier)).toBe("answered"));
});

const DISTRUST = {
  protect: () => undefined,
  trust: () => ({ refusal: "it shows no certificate" }),
  refusalOf: () => undefined,
};

test("an empty node that takes over a peer's name is reached where it calls from", async () => {
  const staying = await start("staying.test", { nodeId: 1 });
  const empty = await start("moved.test", JOINING);
  await miss(staying, empty);

  await eventually(async () => {
    await call(empty, staying);
    expect(await call(staying, empty)).toBe("answered");
  });
});

test.each([
  ["a tool", { ...JOINING, clusterName: "" }, {}],
  ["a node of another cluster", { nodeId: 2, clusterFingerprint: 5n }, {}],
  ["a caller without a certificate", { nodeId: 2 }, { security: DISTRUST }],
])("%s gives no address to a peer's name", async (_, identity, options) => {
  const staying = await start("staying.test", { nodeId: 1 }, options);
  const caller = await start("moved.test", identity);
  await miss(staying, caller);

  await call(caller, staying);

  expect(await call(staying, caller)).toBe("NODE_UNREACHABLE");
});

test("a node that joins under a new name is reached only at that name's address", async () => {
  const staying = await start("staying.test", { nodeId: 1 });
  const joining = await start("moved.test", JOINING);
  await call(staying, joining);

  await call(joining, staying);

  expect(await call(staying, joining)).toBe("NODE_UNREACHABLE");
});
