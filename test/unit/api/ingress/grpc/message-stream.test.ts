import { describe, expect, test } from "vitest";
import { frameGrpcMessage } from "#api/ingress/grpc/message-frame";
import { readMessages, streamGrpcResponse } from "#api/ingress/grpc/message-stream";
import { ByteBudget } from "#async/byte-budget";
import { BodyError } from "#platform/listener/server-exchange";
import { IngressError } from "#runtime/submit/ingress-error";

const MESSAGES = [Buffer.from("one"), Buffer.alloc(0), Buffer.alloc(300, "x")];
const BYTES = Buffer.concat(MESSAGES.map(frameGrpcMessage));

function start(change: { readonly bytesMax?: number; readonly budgetBytes?: number } = {}) {
  const budget = new ByteBudget(change.budgetBytes ?? 10_000);
  const facts = { encoding: undefined, bytesMax: change.bytesMax ?? 1_000, budget };
  return { budget, facts };
}

async function* inParts(bytes: Uint8Array, size: number): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}

async function all(messages: AsyncIterable<Uint8Array>): Promise<string[]> {
  const read: string[] = [];
  for await (const message of messages) read.push(Buffer.from(message).toString());
  return read;
}

describe("messages of a stream", () => {
  test.each([1, 4, 5, 6, 100, 1_000])("are the same in parts of %i bytes", async (size) => {
    const { facts, budget } = start();

    const read = await all(readMessages(inParts(BYTES, size), facts));

    expect(read).toEqual(MESSAGES.map(String));
    expect(budget.heldBytes).toBe(0);
  });

  test.each([
    ["is cut off", BYTES.subarray(0, -1), {}, "BODY_UNREADABLE"],
    ["is too large", BYTES, { bytesMax: 299 }, "PAYLOAD_TOO_LARGE"],
    ["does not fit beside others", BYTES, { budgetBytes: 200 }, "TOO_MANY_REQUESTS"],
  ])("one that %s is refused, and nothing stays held", async (_, bytes, bounds, code) => {
    const { facts, budget } = start(bounds);

    const reading = all(readMessages(inParts(bytes, 50), facts));

    await expect(reading).rejects.toMatchObject({ code });
    expect(budget.heldBytes).toBe(0);
  });

  test("one that is not finished in time is refused; between two a client may rest", async () => {
    const { facts } = start();
    async function* parts(): AsyncGenerator<Uint8Array> {
      yield BYTES.subarray(0, 8);
      await new Promise((resolve) => setTimeout(resolve, 5));
      yield BYTES.subarray(8, 10);
      await new Promise(() => {});
    }

    const messages = readMessages(parts(), { ...facts, unfinishedMs: 1 });

    expect(await messages.next()).toMatchObject({ value: MESSAGES[0] });
    await expect(messages.next()).rejects.toMatchObject({ code: "REQUEST_TIMED_OUT" });
  });
});

describe("answers of a stream", () => {
  const format = { contentType: "application/grpc", isWeb: false, isText: false, isJson: false };
  const end = async (error: unknown, change = {}) => {
    const response = streamGrpcResponse({ ...format, ...change }, async function* () {
      yield Buffer.from("a");
      if (error !== undefined) throw error;
    });
    const parts = await all(response.parts(new AbortController().signal));
    return { parts, trailers: response.trailers?.() };
  };

  test("end with the status that stopped them", async () => {
    const refusal = new IngressError("INVALID_ARGUMENT", "no");

    expect((await end(undefined)).trailers).toEqual(["grpc-status", "0"]);
    expect((await end(refusal)).trailers).toEqual(expect.arrayContaining(["grpc-status", "3"]));
    const overload = await end(new BodyError("overloaded"));
    expect(overload.trailers).toEqual(expect.arrayContaining(["grpc-status", "8"]));
    await expect(end(new Error("ours"))).rejects.toThrow("ours");
  });

  test("reach browsers with the status behind them, each part as text if need be", async () => {
    const web = await end(undefined, { isWeb: true });
    const text = await end(undefined, { isWeb: true, isText: true });

    expect(web).toEqual({
      parts: ["\0\0\0\0\u0001a", expect.stringMatching(/grpc-status: 0\r\n$/)],
      trailers: [],
    });
    expect(text.parts[0]).toBe(Buffer.from("\0\0\0\0\u0001a").toString("base64"));
  });
});
