// Readers of streams in virtual time, on one stream in memory that is read by the real rules.
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import type { RouteEnvironment } from "#api/ingress/http/environment";
import type { IngressStreamOptions } from "#api/ingress/index";
import { PortReaderQuotas } from "#api/ingress/streams/port-shares";
import { StreamRequestHandler } from "#api/ingress/streams/stream-requests";
import { ByteBudget } from "#async/byte-budget";
import { ServerError } from "#core/errors/index";
import { readPage } from "#core/state-machine/streams/read-page";
import type { StreamChunk, StreamHead } from "#core/state-machine/streams/stream-rows";
import { SecretEncryptor } from "#platform/documents/secret-encryptor";
import type { ServerExchange } from "#platform/listener/server-exchange";
import { type StreamedResponse, sendResponseParts } from "#platform/listener/streamed-response";
import type { StreamReadOptions } from "#runtime/streams/stream-service";
import { Authorizer } from "#security/auth/authorizer";
import { SigningKeys } from "#security/signing/signing-keys";
import { MemoryDocuments } from "../../../integration/admin/admin-harness.ts";
import { FakeLogger, FakeRandom, LOCAL_CLIENT } from "./support.ts";

class HandTime {
  readonly timers = new Set<{ atMs: number; run(): void }>();
  #nowMs = 0;
  readonly nowMs = () => this.#nowMs;
  readonly monotonicMs = this.nowMs;

  after(delayMs: number, run: () => void) {
    const timer = { atMs: this.#nowMs + delayMs, run };
    this.timers.add(timer);
    return { cancel: () => void this.timers.delete(timer) };
  }

  async pass(ms = 0): Promise<void> {
    const untilMs = this.#nowMs + ms;
    for (;;) {
      await nextTurn();
      const [due] = [...this.timers].sort((left, right) => left.atMs - right.atMs);
      this.#nowMs = Math.min(untilMs, due?.atMs ?? untilMs);
      if (due === undefined || due.atMs > untilMs) return;
      this.timers.delete(due);
      due.run();
    }
  }
}

class MemoryStream {
  readonly reads: StreamReadOptions[] = [];
  contentType = "application/json";
  failure: ServerError | undefined;
  /** Appends before it are trimmed. */
  start = 0;
  readonly #chunks: StreamChunk[] = [];
  #changed = Promise.withResolvers<void>();

  append(text: string): void {
    const before = this.#chunks.length;
    this.#chunks.push({ data: Buffer.from(text), count: 1, before, after: before + 1 });
    this.#changed.resolve();
    this.#changed = Promise.withResolvers();
  }

  async read(request: StreamReadOptions) {
    this.reads.push(request);
    const isAtEnd =
      typeof request.from !== "string" && request.from.position === this.#chunks.length;
    if (isAtEnd && request.waitMs > 0) await this.#changed.promise;
    if (this.failure !== undefined) throw this.failure;
    const [start, end] = [this.start, this.#chunks.length].map((at) => ({
      position: at,
      hash: at,
    }));
    const head = {
      name: "chat",
      start,
      end,
      discarded: [],
      isClosed: false,
    } as never as StreamHead;
    const page = readPage(head, { ...request, appendsMax: 100 }, ({ from, to }) =>
      this.#chunks.slice(from, to),
    );
    const expiry = { touchedAtMs: 0, ttlMs: undefined, expiresAtMs: undefined };
    return page.kind === "page"
      ? { ...page, ...expiry, contentType: this.contentType, born: 1 }
      : page;
  }
}

class Client {
  status = 0;
  readonly parts: Uint8Array[] = [];
  end: "proper" | "cut" | undefined;
  /** While it is set, the client does not read. */
  stall: PromiseWithResolvers<void> | undefined;
  readonly left = new AbortController();

  get text(): string {
    return Buffer.concat(this.parts).toString();
  }

  /** The messages of each data event. */
  get batches(): unknown[][] {
    return [...this.text.matchAll(/^data:(\[.*)$/gm)].map(([, data = ""]) => JSON.parse(data));
  }

  respond({ status, body }: { status: number; body: Uint8Array }): void {
    this.status = status;
    this.parts.push(body);
  }

  async stream(response: StreamedResponse): Promise<void> {
    this.status = response.status;
    const send = (part: Uint8Array) => {
      this.parts.push(part);
      return this.stall?.promise;
    };
    try {
      await sendResponseParts(response, { signal: this.left.signal, send });
      this.end = "proper";
    } catch (error) {
      this.end = "cut";
      throw error;
    }
  }

  readBody = () => new Uint8Array(0);
  onAbandoned(): void {}
}

async function open(readersMax = 1_000) {
  const [time, stream, logger] = [new HandTime(), new MemoryStream(), new FakeLogger()];
  const [documents, secrets, random] = [
    new MemoryDocuments(),
    new SecretEncryptor(),
    new FakeRandom(),
  ];
  const keys = await SigningKeys.open({ documents, secrets, clock: time, random, logger });
  await keys.create();
  const options: IngressStreamOptions = {
    service: {
      read: (read) => stream.read(read),
      write: () => Promise.reject(),
      begin: () => Promise.reject(),
      partitionOf: () => 0,
    },
    signingKeys: keys,
    authorizer: new Authorizer({
      isProtected: () => true,
      authenticators: [],
      logger,
      clock: time,
    }),
    scheduler: time,
    ...{ attempts: { deliver: async () => [] }, drafts: { noteAppend: () => false } },
    ...{ appendBytesMax: 1024, readersMax, longPollMs: 20_000 },
    metrics: { onAppended() {}, onRefused() {}, onReaders() {}, onFeeds() {} },
  };
  const requests = new StreamRequestHandler(
    options,
    { clock: time } as unknown as RouteEnvironment,
    logger,
  );
  const port = new PortReaderQuotas({
    connectionsMax: 100,
    answers: new ByteBudget(1),
    answersBytesMax: 1,
  });
  const get = (rest = "", name = "chat/1", live = "sse") => {
    const target = `/stet.streams/${name}?offset=-1&live=${live}${rest}`;
    const request = { method: "GET", target, headers: [], connection: LOCAL_CLIENT };
    const client = Object.assign(new Client(), request);
    void requests.handle(client as unknown as ServerExchange, port);
    return client;
  };
  const tokenOf = (name: string, isPrefix?: true) =>
    `&token=${keys.sign({ kind: "read", scope: undefined, name, isPrefix, expiresAtMs: 40_000 })}`;
  const append = async (...texts: string[]) => {
    for (const text of texts) {
      stream.append(text);
      await time.pass();
    }
  };
  return { time, stream, keys, logger, readers: requests.readers, get, tokenOf, append };
}

test("many readers share their reads and buffers, and get batches by their number", async () => {
  const { time, stream, get, append } = await open();
  const clients = Array.from({ length: 600 }, () => get());
  await time.pass();

  await append("1", "2", "3");
  await time.pass(30);

  expect(new Set(clients.map(({ batches }) => JSON.stringify(batches)))).toEqual(
    new Set(["[[1],[2,3]]"]),
  );
  expect(new Set(clients.map(({ parts }) => parts.at(-1))).size).toBe(1);
  expect(stream.reads.length).toBeLessThan(10);
});

test("a reader that comes during a pause gets only the rest of the next batch", async () => {
  const { time, get, append } = await open();
  for (let i = 0; i < 100; i++) get();
  await time.pass();
  await append("1", "2");

  const late = get();
  await time.pass();
  await append("3");
  await time.pass(5);

  expect(late.batches).toEqual([[1, 2], [3]]);
});

test("trimming ends readers that have missed something, and not those ahead of them", async () => {
  const { time, stream, get, append } = await open();
  const [behind] = Array.from({ length: 100 }, () => get());
  await time.pass();
  await append("1", "2", "3");
  stream.start = 2;

  const ahead = get();
  await time.pass(5);
  await append("4");
  await time.pass(250);

  expect([behind?.batches, behind?.end]).toEqual([[[1]], "proper"]);
  expect([ahead.batches, ahead.end]).toEqual([[[3], [4]], undefined]);
});

test("nothing is read or sent for a stalled reader, which then catches up from the store", async () => {
  const { time, stream, get, append } = await open();
  const client = get();
  await time.pass();
  const stall = Promise.withResolvers<void>();
  client.stall = stall;
  await append("1");
  const readCount = stream.reads.length;

  await append("2", "3");
  await time.pass(60_000);
  const whileStalled = [client.batches, stream.reads.length];
  stall.resolve();
  await time.pass();
  await append("4");

  expect(whileStalled).toEqual([[[1]], readCount]);
  expect(client.batches).toEqual([[1], [2, 3], [4]]);
});

test("a reader waits through a time without a leader, and gets comments meanwhile", async () => {
  const { time, stream, get, append } = await open();
  const client = get();
  await time.pass();

  stream.failure = new ServerError("PARTITION_UNAVAILABLE", "no leader");
  await append("1");
  await time.pass(30_000);
  stream.failure = undefined;
  await time.pass(1_000);

  expect([client.batches, client.text.match(/^:$/gm)?.length, client.end]).toEqual([
    [[1]],
    2,
    undefined,
  ]);
});

test("a response ends when its token expires, and when the key is rotated", async () => {
  const { time, keys, get, tokenOf } = await open();
  const [rotated, poll, tokenless] = [
    get(tokenOf("chat/1")),
    get(tokenOf("chat/1"), "chat/1", "long-poll"),
    get(),
  ];
  await time.pass();
  await keys.rotate();
  const expiring = get(tokenOf("chat/1"));

  await time.pass();
  const atRotation = [rotated.end, poll.status];
  await time.pass(39_999);
  const before = expiring.end;
  await time.pass(1);
  const again = get(tokenOf("chat/1"));
  await time.pass();

  expect([atRotation, before, expiring.end]).toEqual([["proper", 204], undefined, "proper"]);
  expect([again.status, tokenless.end]).toEqual([401, undefined]);
});

test("a token for a prefix reads the streams that begin with it, in its scope", async () => {
  const { time, get, tokenOf } = await open();

  const clients = ["chat/1", "chat", "@acme/chat/1"].map((name) =>
    get(tokenOf("chat/", true), name),
  );
  await time.pass();

  expect(clients.map(({ status }) => status)).toEqual([200, 403, 403]);
});

test("a node refuses readers beyond its limit, until one leaves", async () => {
  const { time, get } = await open(1);
  const [first, second] = [get(), get()];
  await time.pass();

  first.left.abort();
  const third = get();
  await time.pass();

  expect([second.status, third.status]).toEqual([429, 200]);
  expect(second.text).toContain("streams.max-readers");
});

test("a node that stops ends all readers, cuts stalled ones, and holds nothing more", async () => {
  const { time, readers, logger, get, append } = await open();
  const [stalled, waiting] = [get(), get()];
  await time.pass();
  stalled.stall = Promise.withResolvers();
  await append("1");

  readers.dismiss({ isFinal: true });
  const late = get();
  await time.pass(250);

  expect([stalled.end, waiting.end, late.end]).toEqual(["cut", "proper", "proper"]);
  expect(readers.held).toEqual({ streamReaders: 0, streamFeeds: 0 });
  expect([time.timers.size, logger.errors]).toEqual([0, []]);
});

test("a line of text keeps the space that it begins with", async () => {
  const { time, stream, get, append } = await open();
  stream.contentType = "text/plain";
  await append(" a\nb");

  const client = get();
  await time.pass();

  expect(client.text).toContain("data:  a\ndata:b\n");
});
