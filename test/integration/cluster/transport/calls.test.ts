// Method: real sockets on the loopback interface. Varied: size, number, time and end of calls, and
// what happens to the connection meanwhile.
import { Client, compressionAlgorithms, credentials, Metadata } from "@grpc/grpc-js";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { Abandonable } from "#base/abandonable";
import { ByteWriter } from "#base/byte-writer";
import { ClusterError } from "#base/cluster-error";
import { type IncomingCall, type LinkSecurity, RemoteCallError } from "#transport";
import { writeCallRequest } from "../../../../cluster/transport/calls-codec.ts";
import { createHello, encodeHello } from "../../../../cluster/transport/hello.ts";
import { appendOf, FINGERPRINT, Journal, nextTurn, TestNode } from "./transport-harness.ts";

let nodes: TestNode[];
let first: TestNode;
let second: TestNode;

beforeEach(async () => {
  first = await TestNode.start({ nodeId: 1 });
  second = await TestNode.start({ nodeId: 2 });
  nodes = [first, second];
  await first.meet(second);
});

afterEach(async () => {
  await Promise.all(nodes.map((node) => node.stop()));
});

function text(value: string): Uint8Array {
  return new TextEncoder().encode(value);
}

function codeOf(promise: Promise<unknown>): Promise<unknown> {
  return promise.then(
    () => "no error",
    (error: ClusterError) => error.code,
  );
}

describe("calls", () => {
  test("reach the handler with the caller's node id, and bring back its answer", async () => {
    second.transport.register("contracts.list", async (payload, fromNode) =>
      text(`${fromNode}: ${Buffer.from(payload).toString()}`),
    );

    const answers = await Promise.all(
      Array.from({ length: 100 }, (_, i) =>
        first.transport.call({ nodeId: 2, service: "contracts.list" }, text(`${i}`), {}),
      ),
    );

    expect(answers.map((answer) => Buffer.from(answer).toString())).toEqual(
      Array.from({ length: 100 }, (_, i) => `1: ${i}`),
    );
    expect(first.transport.peers()[0]).toMatchObject({ callsSent: 100, callsPending: 0 });
  });

  test("to the node itself run there", async () => {
    first.transport.register("partition.request", async (_payload, fromNode) =>
      text(`${fromNode}`),
    );

    const answer = await first.transport.call(
      { nodeId: 1, service: "partition.request" },
      text(""),
      {
        timeoutMs: 30_000,
      },
    );

    expect(Buffer.from(answer).toString()).toBe("1");
  });

  test("may be answered in any order, long after", async () => {
    const held = new Journal<() => void>();
    second.transport.register(
      "partition.progress",
      (payload) => new Promise((resolve) => held.add(() => resolve(payload.slice()))),
    );

    const one = first.transport.call({ nodeId: 2, service: "partition.progress" }, text("one"), {});
    const two = first.transport.call({ nodeId: 2, service: "partition.progress" }, text("two"), {});
    await held.until((items) => items.length === 2);
    held.items[1]?.();
    const secondAnswer = await two;
    held.items[0]?.();

    expect(Buffer.from(secondAnswer).toString()).toBe("two");
    expect(Buffer.from(await one).toString()).toBe("one");
  });

  test("fail with the handler's error: its code, message and details", async () => {
    second.transport.register("partition.request", async (payload) => {
      if (payload.length === 0) {
        throw new ClusterError("NOT_LEADER", "Led elsewhere", { details: { leader: 3 } });
      }
      if (payload.length === 1) {
        throw Object.assign(new Error("Gone"), { code: "INVOCATION_GONE", details: { id: 7n } });
      }
      throw new TypeError("Cannot read properties");
    });
    const call = (length: number) =>
      first.transport
        .call({ nodeId: 2, service: "partition.request" }, new Uint8Array(length), {})
        .catch((error: unknown) => error);

    const known = (await call(0)) as ClusterError;
    const foreign = (await call(1)) as RemoteCallError;
    const defect = (await call(2)) as RemoteCallError;

    expect(known).toBeInstanceOf(ClusterError);
    expect(known).toMatchObject({
      code: "NOT_LEADER",
      message: "Led elsewhere",
      details: { leader: 3 },
    });
    expect(foreign).toBeInstanceOf(RemoteCallError);
    expect(foreign).toMatchObject({ code: "INVOCATION_GONE", details: { id: "7" } });
    expect(defect).toMatchObject({ code: "INTERNAL", message: "Cannot read properties" });
  });

  test("of a service that is not there, or to a node that is not known, are refused", async () => {
    const unknownService = codeOf(first.transport.call({ nodeId: 2, service: "x" }, text(""), {}));
    const unknownNode = codeOf(first.transport.call({ nodeId: 9, service: "x" }, text(""), {}));

    expect(await unknownService).toBe("SERVICE_UNKNOWN");
    expect(await unknownNode).toBe("NODE_UNREACHABLE");
  });

  test("end at their deadline, by their signal or with their caller, and the handler hears of it", async () => {
    const abandoned = new Journal<string>();
    const started = new Journal<string>();
    second.transport.register("partition.watch", (payload, _fromNode, call: IncomingCall) => {
      const name = Buffer.from(payload).toString();
      started.add(name);
      return new Promise(() => call.onAbandoned(() => abandoned.add(name)));
    });
    const controller = new AbortController();

    const late = codeOf(
      first.transport.call({ nodeId: 2, service: "partition.watch" }, text("late"), {
        timeoutMs: 50,
      }),
    );
    const given = codeOf(
      first.transport.call({ nodeId: 2, service: "partition.watch" }, text("given"), {
        signal: controller.signal,
      }),
    );
    const caller = new Abandonable();
    const left = codeOf(
      first.transport.call({ nodeId: 2, service: "partition.watch" }, text("left"), { caller }),
    );
    await started.until((items) => items.length === 3);
    controller.abort();
    caller.abandon();

    expect(await late).toBe("CALL_TIMED_OUT");
    expect(await given).toBe("CALL_ABANDONED");
    expect(await left).toBe("CALL_ABANDONED");
    await abandoned.until((items) => items.length === 3);
    expect([...abandoned.items].sort()).toEqual(["given", "late", "left"]);
  });

  test("fail when the connection is lost, on both sides, and work again after", async () => {
    const started = new Journal<null>();
    const abandoned = new Journal<null>();
    second.transport.register("partition.watch", (_payload, _fromNode, call) => {
      started.add(null);
      return new Promise(() => call.onAbandoned(() => abandoned.add(null)));
    });
    second.transport.register("contracts.list", async (payload) => payload.slice());

    const waiting = codeOf(
      first.transport.call({ nodeId: 2, service: "partition.watch" }, text(""), {}),
    );
    await started.until((items) => items.length === 1);
    second.relay.cut();

    expect(await waiting).toBe("NODE_UNREACHABLE");
    await abandoned.until((items) => items.length === 1);
    // The connection is being made again: the call waits for it.
    const again = await first.transport.call(
      { nodeId: 2, service: "contracts.list" },
      text("again"),
      {},
    );
    expect(Buffer.from(again).toString()).toBe("again");
    expect(first.changes.items.filter(({ isAlive }) => !isAlive)).toEqual([]);
  });

  test("fail when the connection that carries their responses is lost", async () => {
    second.transport.register("contracts.list", async (payload) => payload.slice());
    const ask = () => first.transport.call({ nodeId: 2, service: "contracts.list" }, text(""), {});
    const answered = new Journal<null>();
    second.transport.register("partition.rows", async () => text(`${answered.add(null)}`));
    await ask();
    first.relay.freeze();

    const lost = first.transport.call({ nodeId: 2, service: "partition.rows" }, text(""), {});
    await answered.until((items) => items.length === 1);
    await nextTurn();
    first.relay.cut();
    first.relay.thaw();

    expect(await codeOf(lost)).toBe("NODE_UNREACHABLE");
    expect(await codeOf(ask())).toBe("no error");
  });

  test("of many megabytes do not hold up Raft messages and pings", async () => {
    second.transport.register("partition.rows", async (payload) => payload.slice());
    const payload = Buffer.alloc(20 * 1024 * 1024, "p");

    const big = Promise.all(
      [1, 2].map(() => first.transport.call({ nodeId: 2, service: "partition.rows" }, payload, {})),
    );
    let isBigDone = false;
    void big.then(() => {
      isBigDone = true;
    });
    const doneAtArrival = new Promise<boolean>((resolve) => {
      void second.received.until((items) => items.length === 1).then(() => resolve(isBigDone));
    });
    await new Promise((resolve) => setTimeout(resolve, 5));
    first.transport.send(2, 1, appendOf(1));

    expect(await doneAtArrival).toBe(false);
    const answers = await big;
    expect(answers.map((answer) => Buffer.compare(answer as Buffer, payload))).toEqual([0, 0]);
    expect(first.changes.items.filter(({ isAlive }) => !isAlive)).toEqual([]);
  });

  test("beyond the bounds are refused", async () => {
    const small = await TestNode.start(
      { nodeId: 3 },
      { settings: { callQueueBytesMax: 1000, pendingCallsMax: 2 } },
    );
    nodes.push(small);
    await first.meet(small);
    const never = () => new Promise<Uint8Array>(() => undefined);
    first.transport.register("partition.watch", never);
    const call = (bytes: number) =>
      codeOf(
        small.transport.call({ nodeId: 1, service: "partition.watch" }, new Uint8Array(bytes), {
          timeoutMs: 200,
        }),
      );

    const [one, two, three] = await Promise.all([call(1), call(1), call(1)]);
    const tooLarge = await call(2000);

    expect([one, two, three, tooLarge]).toEqual([
      "CALL_TIMED_OUT",
      "CALL_TIMED_OUT",
      "OVERLOADED",
      "OVERLOADED",
    ]);
  });

  test("by address reach nodes of the same cluster, and nodes without one", async () => {
    const fresh = await TestNode.start({ nodeId: 0, clusterFingerprint: 0n });
    const tool = await TestNode.start({ nodeId: 0, clusterFingerprint: 0n, clusterName: "" });
    const foreign = await TestNode.start({ nodeId: 1, clusterFingerprint: FINGERPRINT + 1n });
    nodes.push(fresh, tool, foreign);
    for (const node of nodes) {
      node.transport.register("contracts.show", async (_payload, fromNode) =>
        text(`${node.nodeId} asked by ${fromNode}`),
      );
    }
    const ask = async (from: TestNode, address: string) => {
      const target = { address, service: "contracts.show" };
      const answer = await from.transport.callAddress(target, text(""), { timeoutMs: 30_000 });
      return Buffer.from(answer).toString();
    };

    expect(await ask(fresh, first.address)).toBe("1 asked by 0");
    expect(await ask(tool, `http://${second.address}/`)).toBe("2 asked by 0");
    expect(await ask(first, fresh.address)).toBe("0 asked by 1");
    expect(await ask(first, first.address)).toBe("1 asked by 1");
    expect(await codeOf(ask(first, foreign.address))).toBe("CLUSTER_MISMATCH");
    await foreign.stop();
    expect(await codeOf(ask(first, foreign.address))).toBe("NODE_UNREACHABLE");
  });

  test("with the certificate of a tool are let in from tools, and not from nodes", async () => {
    const security: LinkSecurity = {
      protect: () => undefined,
      trust: () => "tool",
      refusalOf: () => undefined,
    };
    const guarded = await TestNode.start({ nodeId: 3 }, { security });
    const tool = await TestNode.start({ nodeId: 0, clusterFingerprint: 0n, clusterName: "" });
    const joining = await TestNode.start({ nodeId: 0, clusterFingerprint: 0n });
    nodes.push(guarded, tool, joining);
    guarded.transport.register("contracts.show", async () => text("shown"));
    guarded.transport.register("metadata.write", async () => text("written"));
    const ask = (from: TestNode, service: string) =>
      from.transport.callAddress({ address: guarded.address, service }, text(""), {
        timeoutMs: 30_000,
      });

    expect(Buffer.from(await ask(tool, "contracts.show")).toString()).toBe("shown");
    expect(await codeOf(ask(tool, "metadata.write"))).toBe("CALLER_REFUSED");
    expect(await codeOf(ask(joining, "contracts.show"))).toBe("CALLER_REFUSED");
    expect(await codeOf(ask(first, "contracts.show"))).toBe("CALLER_REFUSED");
    first.transport.setPeer(3, { address: guarded.address, generation: 0 });
    await first.refusals.until((items) => items.includes("CALLER_REFUSED"));
    expect(first.transport.isAlive(3)).toBe(false);
  });

  test("fail at once when the node stops", async () => {
    second.transport.register("partition.watch", () => new Promise(() => undefined));
    const waiting = codeOf(
      first.transport.call({ nodeId: 2, service: "partition.watch" }, text(""), {}),
    );

    await first.transport.close();

    expect(await waiting).toBe("CLUSTER_CLOSED");
  });
});

test("HTTP/1 and gRPC share the port", async () => {
  const answer = await fetch(`http://127.0.0.1:${first.port}/health`);

  expect(await answer.text()).toBe("http /health");
  expect(first.transport.isAlive(2)).toBe(true);
});

test.each([
  ["identity", "answered"],
  ["gzip", "ended"],
] as const)("a tool whose messages have the encoding %s is %s", async (encoding, fate) => {
  second.transport.register("contracts.list", async () => text("{}"));
  const client = new Client(second.address.replace("http://", ""), credentials.createInsecure(), {
    "grpc.default_compression_algorithm": compressionAlgorithms[encoding],
    "grpc.enable_http_proxy": 0,
  });
  const tool = {
    clusterName: "",
    clusterFingerprint: 0n,
    nodeId: 0,
    generation: 0,
    advertisedAddress: "",
  };
  const metadata = new Metadata();
  metadata.set("stet-hello-bin", Buffer.from(encodeHello(createHello(tool, 0))));
  const same = (bytes: Buffer) => bytes;
  const stream = client.makeBidiStreamRequest("/stet.node.v1.NodeLink/Calls", same, same, metadata);
  const batch = new ByteWriter();
  writeCallRequest(batch, { id: 1, service: "contracts.list", payload: text("{}") });

  stream.write(Buffer.from(batch.finish()));

  const found = await new Promise((resolve) => {
    stream.on("data", () => resolve("answered")).on("error", () => resolve("ended"));
  });
  stream.cancel();
  client.close();
  expect(found).toBe(fate);
});
