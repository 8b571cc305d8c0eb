// Method: the other end of a node's streams is grpc-js, with protobufjs and `proto/node.proto`.
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import * as grpc from "@grpc/grpc-js";
import * as fc from "fast-check";
import protobuf from "protobufjs";
import { afterEach, beforeEach, expect, test } from "vitest";
import { appendOf, FINGERPRINT, Journal, TestNode } from "./transport-harness.ts";

const source = readFileSync(new URL("../../../../proto/node.proto", import.meta.url), "utf8");
const { root } = protobuf.parse(source);
const typeOf = (name: string) => root.lookupType(`stet.node.v1.${name}`);
const encode = (name: string, value: object) => Buffer.from(typeOf(name).encode(value).finish());
const decode = <T>(name: string, bytes: Uint8Array) => typeOf(name).decode(bytes) as T;
const same = (bytes: Buffer) => bytes;
const PATH = "/stet.node.v1.NodeLink/";

interface RaftBatch {
  readonly messages: { readonly entries: { readonly data: Buffer }[] }[];
  readonly requests: Buffer;
  readonly replies: Buffer;
}

interface CallBatch {
  readonly requests: { readonly id: number; readonly payload: Buffer }[];
  readonly replies: { readonly payload: Buffer }[];
}

type Stream = grpc.ServerDuplexStream<Buffer, Buffer>;

let node: TestNode;
let server: grpc.Server;
let address: string;
let sharesStream: boolean;
let batches: Journal<RaftBatch>;

function greeting(): grpc.Metadata {
  const cluster = { clusterName: "test", clusterFingerprint: FINGERPRINT.toString(16) };
  const own = { nodeId: 2, generation: 1, advertisedAddress: address, sharesStream };
  const hello = { protocolVersion: 1, protocolVersionMin: 1, ...cluster, ...own };
  const metadata = new grpc.Metadata();
  metadata.set("stet-hello-bin", Buffer.from(typeOf("Hello").encodeDelimited(hello).finish()));
  return metadata;
}

function echo(stream: Stream, batch: Buffer): void {
  const { requests } = decode<CallBatch>("CallBatch", batch);
  const replies = requests.map(({ id, payload }) => ({ id, payload }));
  if (replies.length > 0) stream.write(encode("CallBatch", { replies }));
}

function serve(method: string, take: (stream: Stream, bytes: Buffer) => void): void {
  const handle = (stream: Stream) => {
    stream.sendMetadata(greeting());
    stream.on("data", (bytes: Buffer) => take(stream, bytes)).on("error", () => undefined);
  };
  server.register(PATH + method, handle, same, same, "bidi");
}

beforeEach(async () => {
  [node, server, batches] = [await TestNode.start(), new grpc.Server(), new Journal()];
  serve("Calls", (stream, bytes) => sharesStream || echo(stream, bytes));
  serve("Raft", (stream, bytes) => {
    const batch = decode<RaftBatch>("RaftBatch", bytes);
    batches.add(batch);
    if (sharesStream) echo(stream, Buffer.from(batch.requests));
  });
  const { promise, resolve } = Promise.withResolvers<number>();
  const insecure = grpc.ServerCredentials.createInsecure();
  server.bindAsync("127.0.0.1:0", insecure, (_error, port) => resolve(port));
  address = `127.0.0.1:${await promise}`;
});

afterEach(async () => {
  await node.stop();
  server.forceShutdown();
});

function call(payload: Uint8Array): Promise<Uint8Array> {
  return node.transport.call({ nodeId: 2, service: "contracts.list" }, payload, {});
}

test.each([true, false])(
  "grpc-js gets entries and calls, with shares_stream %s",
  async (shares) => {
    sharesStream = shares;
    node.transport.setPeer(2, { address, generation: 1 });
    const large = Buffer.alloc(200_000, "large");
    const entries = () => batches.items.flatMap((it) => it.messages).flatMap((it) => it.entries);

    node.transport.send(2, 1, appendOf(1, large));
    const answer = await call(large);

    await batches.until(() => entries().length === 1);
    expect([large.equals(answer), entries()[0]?.data.equals(large)]).toEqual([true, true]);
  },
);

test("Raft messages, requests and responses of one turn are one message", async () => {
  sharesStream = true;
  node.transport.setPeer(2, { address, generation: 1 });
  await call(Buffer.from("connected"));
  node.transport.register("contracts.show", async () => {
    node.transport.send(2, 1, appendOf(1));
    void call(Buffer.from("request")).catch(String);
    return Buffer.from("response");
  });
  const options = { "grpc.enable_http_proxy": 0 };
  const client = new grpc.Client(node.address, grpc.credentials.createInsecure(), options);
  const stream = client.makeBidiStreamRequest(`${PATH}Raft`, same, same, greeting());
  const requests = encode("CallBatch", { requests: [{ id: 7, service: "contracts.show" }] });

  stream.on("error", () => undefined).write(encode("RaftBatch", { requests }));

  const hasReplies = ({ replies }: RaftBatch) => replies.length > 0;
  await batches.until((items) => items.some(hasReplies));
  stream.cancel();
  client.close();
  const batch = batches.items.find(hasReplies) as RaftBatch;
  expect([
    batch.messages.length,
    `${decode<CallBatch>("CallBatch", batch.requests).requests[0]?.payload}`,
    `${decode<CallBatch>("CallBatch", batch.replies).replies[0]?.payload}`,
  ]).toEqual([1, "request", "response"]);
});

test("a peer whose port cannot exist is unreachable", async () => {
  node.transport.setPeer(2, { address: "127.0.0.1:99999", generation: 1 });

  await expect(call(Buffer.from(""))).rejects.toMatchObject({ code: "NODE_UNREACHABLE" });
});

test("a node survives any frames after the first bytes of a Raft stream", async () => {
  const recorder = createServer().listen(0, "127.0.0.1");
  await once(recorder, "listening");
  const { port } = recorder.address() as { port: number };
  node.transport.setPeer(3, { address: `127.0.0.1:${port}`, generation: 1 });
  const [dialed] = await once(recorder, "connection");
  const [opening] = await once(dialed, "data");
  node.transport.removePeer(3);
  dialed.destroy();
  recorder.close();
  const frame = fc.tuple(fc.nat(10), fc.nat(255), fc.nat(2), fc.uint8Array({ maxLength: 12 }));
  const send = async (cut: number, frames: [number, number, number, Uint8Array][]) => {
    const bytes = frames.map(([type, flags, id, payload]) =>
      Buffer.from([0, 0, payload.length, type, flags, 0, 0, 0, id, ...payload]),
    );
    const socket = connect(node.port, "127.0.0.1").on("error", () => undefined);
    socket.resume().end(Buffer.concat([opening.subarray(0, cut), ...bytes]));
    await new Promise((resolve) => socket.on("close", resolve));
  };
  // The first cut is after the preface and the settings, and the second after the headers.
  const cuts = fc.constantFrom(45, opening.length);

  await fc.assert(fc.asyncProperty(cuts, fc.array(frame), send), { seed: 1, numRuns: 100 });

  sharesStream = true;
  node.transport.setPeer(2, { address, generation: 1 });
  expect(`${Buffer.from(await call(Buffer.from("alive")))}`).toBe("alive");
});
