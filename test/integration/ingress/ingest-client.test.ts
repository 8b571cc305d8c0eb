// What `stet/client` makes of records that cannot be taken.
import { connect, createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { Metadata, Server, ServerCredentials, type ServerDuplexStream } from "@grpc/grpc-js";
import { afterEach, expect, test, vi } from "vitest";
import { refusalTrailers } from "#api/ingress/grpc/grpc-status";
import { ServerError } from "#core/errors/index";
import { failureOf } from "#core/model/index";
import { eventually } from "#fixtures/eventually";
import { type IngestOptions, type IngestRecord, ingest } from "#libraries/client/index";
import { ingestResponseCodec } from "#libraries/client/ingest-messages";
import { defaultReply } from "../../unit/api/ingress/support.ts";
import { TestIngress } from "./support.ts";

const LIMIT_BYTES = 100_000;
const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

async function start() {
  const limits = { requestBytesMax: LIMIT_BYTES };
  const { partitions, ingress, port } = await new TestIngress({}, limits).start();
  cleanups.push(() => ingress.close());
  return { partitions, to: `127.0.0.1:${port}` };
}

const recordOf = (offset: number, input: unknown = offset): IngestRecord => ({
  offset,
  service: "Obj",
  handler: "hold",
  key: "k",
  input,
});
const LARGE = "x".repeat(2 * LIMIT_BYTES);

/** Sends records, and collects what is heard of them. */
async function send(
  to: string,
  records: readonly IngestRecord[],
  options: Partial<IngestOptions> = {},
) {
  const heard: string[] = [];
  await ingest({
    to,
    producer: "p",
    records,
    onCommitted: (offset) => heard.push(`committed ${offset}`),
    onRefused: ({ offset, code }) => heard.push(`refused ${offset} ${code}`),
    ...options,
  });
  return heard;
}

const refusedIn = (heard: readonly string[]) => heard.filter((line) => line.startsWith("refused"));

test.each([
  ["is too large", LARGE, "PAYLOAD_TOO_LARGE"],
  ["cannot be encoded", 1n, "INVALID_ARGUMENT"],
])("a record that %s is refused by its offset, and the others go on", async (_, input, code) => {
  const { to, partitions } = await start();

  const heard = await send(to, [recordOf(0), recordOf(1, input), recordOf(2), recordOf(3, input)]);

  expect(refusedIn(heard)).toEqual([`refused 1 ${code}`, `refused 3 ${code}`]);
  expect(heard.at(-1)).toBe("committed 3");
  expect(partitions.requests).toHaveLength(2);
});

test.each([
  ["is too large", LARGE, "The record 1 was refused, PAYLOAD_TOO_LARGE"],
  ["cannot be encoded", 1n, "The record 1 was refused, INVALID_ARGUMENT"],
])("a record that %s ends a program that does not hear of refusals", async (_, input, text) => {
  const { to } = await start();
  const sending = ingest({ to, producer: "p", records: [recordOf(0), recordOf(1, input)] });

  await expect(sending).rejects.toThrow(text);
});

test("a record of a scope whose key was destroyed is refused, and the others go on", async () => {
  const { to, partitions } = await start();
  partitions.reply = (request) => {
    const isLost = request.kind === "append-invocation" && request.request.target.scope === "gone";
    if (isLost) throw new ServerError("KEY_DESTROYED", "The key was destroyed");
    return defaultReply(request);
  };

  const records = [recordOf(0), { ...recordOf(1), scope: "gone" }, recordOf(2)];
  const heard = await send(to, records);

  expect(refusedIn(heard)).toEqual(["refused 1 KEY_DESTROYED"]);
  expect(heard.at(-1)).toBe("committed 2");
});

test("a record that a limit refuses is named once, and the others go on", async () => {
  const { to, partitions } = await start();
  const codes = [undefined, 429, 400];
  const accepted: string[] = [];
  partitions.reply = (request) => {
    if (request.kind !== "append-invocation") return defaultReply(request);
    const { id: invocationId, payload } = request.request;
    const offset = Buffer.from(payload).toString();
    const code = codes[Number(offset)];
    if (code === undefined) {
      accepted.push(offset);
      return defaultReply(request);
    }
    if (code === 429) codes[1] = undefined;
    const result = { kind: "failure", failure: failureOf(code, "No room") } as const;
    return { kind: "result", invocationId, result, target: undefined, expiresAtMs: undefined };
  };

  const heard = await send(to, [recordOf(0), recordOf(1), recordOf(2), recordOf(3)]);

  expect(refusedIn(heard)).toEqual(["refused 1 LIMIT_EXCEEDED", "refused 2 INVALID_ARGUMENT"]);
  expect(accepted).toEqual(["0", "3"]);
});

test("without onRefused, a record that a limit refuses is sent again before the next of its key", async () => {
  const { to, partitions } = await start();
  const tried: string[] = [];
  partitions.reply = (request) => {
    if (request.kind !== "append-invocation") return defaultReply(request);
    const { id: invocationId, payload } = request.request;
    tried.push(Buffer.from(payload).toString());
    if (tried.length !== 2 && tried.length !== 3) return defaultReply(request);
    const result = { kind: "failure", failure: failureOf(429, "No room") } as const;
    return { kind: "result", invocationId, result, target: undefined, expiresAtMs: undefined };
  };
  const onRetry = vi.fn();

  await ingest({ to, producer: "p", records: [recordOf(0), recordOf(1), recordOf(2)], onRetry });

  expect(tried).toEqual(["0", "1", "1", "1", "2"]);
  expect(onRetry).toHaveBeenCalledTimes(2);
});

test("while a record waits for its limit, no other is sent again, and none is taken twice", async () => {
  const { to, partitions } = await start();
  const tried: string[] = [];
  partitions.reply = async (request) => {
    if (request.kind !== "append-invocation") return defaultReply(request);
    const { id: invocationId, payload } = request.request;
    const name = JSON.parse(Buffer.from(payload).toString());
    tried.push(name);
    // The first answers come once all records are submitted, and the slow one after the refusals.
    await eventually(() => expect(tried.length).toBeGreaterThanOrEqual(4));
    if (name === "slow") await sleep(100);
    if (!name.startsWith("spent") || tried.length > 6) return defaultReply(request);
    const result = { kind: "failure", failure: failureOf(429, "No room") } as const;
    return { kind: "result", invocationId, result, target: undefined, expiresAtMs: undefined };
  };
  const keys = ["spent", "quick", "spent too", "slow"];
  const records = keys.map((key, offset) => ({ ...recordOf(offset, key), key }));

  const heard = await send(to, records, { onRefused: undefined as never, onRetry: () => {} });

  expect(tried).toEqual([...keys, "spent", "spent", "spent", "spent too"]);
  expect(heard).toEqual(["committed 1", "committed 3"]);
});

test("a queue that frees few places at a time does not get the same records over and over", async () => {
  const { to, partitions } = await start();
  let [places, tries] = [5, 0];
  partitions.reply = async (request) => {
    if (request.kind !== "append-invocation") return defaultReply(request);
    tries += 1;
    // A limit answers only once the record is in the log.
    await sleep(20);
    if (places-- > 0) return defaultReply(request);
    const result = { kind: "failure", failure: failureOf(429, "No room") } as const;
    const { id: invocationId } = request.request;
    return { kind: "result", invocationId, result, target: undefined, expiresAtMs: undefined };
  };
  const records = Array.from({ length: 200 }, (_, at) => ({ ...recordOf(at), key: `${at}` }));

  await ingest({ to, producer: "p", records, onRetry: () => (places = 5) });

  expect(tries).toBeLessThan(4 * records.length);
});

/** Serves `Ingest` as an older server did. */
async function serveIngest(handle: (stream: ServerDuplexStream<Buffer, Buffer>) => void) {
  const server = new Server({ "grpc.max_receive_message_length": -1 });
  cleanups.push(() => server.forceShutdown());
  const plain = (bytes: Buffer): Buffer => bytes;
  const method = { path: "/stet.ingress.v1.Ingress/Ingest", requestStream: true } as const;
  const codecs = {
    requestSerialize: plain,
    requestDeserialize: plain,
    responseSerialize: plain,
    responseDeserialize: plain,
  };
  server.addService({ ingest: { ...method, responseStream: true, ...codecs } }, { ingest: handle });
  const port = await new Promise<number>((resolve, reject) => {
    server.bindAsync("127.0.0.1:0", ServerCredentials.createInsecure(), (error, bound) =>
      error === null ? resolve(bound) : reject(error),
    );
  });
  return `127.0.0.1:${port}`;
}

test("a server of 0.5, which lets later records overtake one over its limit, fails the ingestion", async () => {
  const refused = [{ offset: 1, code: "LIMIT_EXCEEDED", message: "No room" }];
  const to = await serveIngest((stream) => {
    stream.write(ingestResponseCodec.encode({ committedOffset: 2, refused }));
  });
  const records = [recordOf(0), recordOf(1), recordOf(2)];

  await expect(ingest({ to, producer: "p", records })).rejects.toThrow(/1 was refused, LIMIT_EX/);
});

test("a server of 0.1, which cuts the stream instead, holds up no other record either", async () => {
  const [, code, , details, , encoded = ""] = refusalTrailers("PAYLOAD_TOO_LARGE", "too large");
  const metadata = new Metadata();
  metadata.set("grpc-status-details-bin", Buffer.from(encoded, "base64"));
  const handle = (stream: ServerDuplexStream<Buffer, Buffer>): void => {
    let count = 0;
    stream.on("data", (message: Buffer) => {
      count += 1;
      if (message.length > LIMIT_BYTES) {
        stream.emit("error", { code: Number(code), details, metadata });
      } else if (count === 3) {
        // Behind the name of the producer there are two records.
        stream.write(ingestResponseCodec.encode({ committedOffset: 2 }));
      }
    });
    stream.on("end", () => stream.end());
  };

  const heard = await send(
    await serveIngest(handle),
    [0, 1, 2, 3].map((offset) => recordOf(offset, offset % 2 === 1 ? LARGE : offset)),
  );

  expect(refusedIn(heard)).toEqual(["refused 1 PAYLOAD_TOO_LARGE", "refused 3 PAYLOAD_TOO_LARGE"]);
  expect(heard.at(-1)).toBe("committed 3");
});

test("a server that has died without a word is left for the next one", async () => {
  const { to } = await start();
  let hasDied = false;
  const relay = createServer((client) => {
    const server = connect(Number(to.split(":")[1]), "127.0.0.1");
    client.on("error", () => {}).on("data", (bytes) => hasDied || server.write(bytes));
    server.on("error", () => {}).on("data", (bytes) => hasDied || client.write(bytes));
    client.on("close", () => server.destroy());
  });
  await new Promise<void>((resolve) => void relay.listen(0, "127.0.0.1", resolve));
  cleanups.push(() => relay.close());
  const { port } = relay.address() as { readonly port: number };
  const first = Promise.withResolvers<void>();
  async function* records() {
    yield recordOf(0);
    await first.promise;
    hasDied = true;
    yield recordOf(1);
  }
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  cleanups.push(() => vi.useRealTimers());
  const committed: number[] = [];
  const onCommitted = (offset: number): void => {
    committed.push(offset);
    first.resolve();
  };

  const ended = ingest({
    to: [`127.0.0.1:${port}`, to],
    producer: "p",
    records: records(),
    onCommitted,
  });
  await first.promise;
  const clock = setInterval(() => vi.advanceTimersByTime(1_000), 20);
  cleanups.push(() => clearInterval(clock));

  await ended;
  expect(committed).toEqual([0, 1]);
});
