import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { ByteBudget } from "#async/byte-budget";
import { CONNECTION_PREFACE, encodeSettings, FLAG, FRAME, goawayPayload } from "#http2/protocol";
import { Http2Server } from "#platform/http2-server/http2-server";
import { frameBytes } from "../../../integration/invoker-transport/raw-http2.ts";
import { FAKE_CLOCK, LOCAL_CLIENT } from "../../api/ingress/support.ts";

beforeEach(() => vi.useFakeTimers());
afterEach(() => vi.useRealTimers());

/** Serves what a client sends that says goodbye at once. */
function serve(socket: Duplex, request: Buffer, drainMs: number): void {
  const server = new Http2Server({
    onExchange: (exchange) =>
      exchange.respond({ status: 200, headers: [], body: Buffer.from("ok") }),
    concurrentStreamsMax: 1,
    bodies: { requestBytesMax: 1, budget: new ByteBudget(1) },
    answers: new ByteBudget(1_000),
    clock: FAKE_CLOCK,
    waits: { drainMs },
  });
  const first = Buffer.concat([
    Buffer.from(CONNECTION_PREFACE),
    frameBytes(FRAME.SETTINGS, 0, 0, encodeSettings([])),
    request,
    frameBytes(FRAME.GOAWAY, 0, 0, goawayPayload(0, 0)),
  ]);
  server.accept(socket as Socket, first, LOCAL_CLIENT);
}

const GET = Buffer.from([0x82, 0x84, 0x86]);
const POST = Buffer.from([0x83, 0x84, 0x86]);

test("a client that has said goodbye may take its time with the last response", async () => {
  const drainMs = 60_000;
  // Takes nothing.
  const socket = new Duplex({ read() {}, write() {} });

  serve(socket, frameBytes(FRAME.HEADERS, FLAG.END_HEADERS | FLAG.END_STREAM, 1, GET), drainMs);
  await vi.advanceTimersByTimeAsync(drainMs - 1_000);
  expect(socket.destroyed).toBe(false);

  await vi.advanceTimersByTimeAsync(2_000);
  expect(socket.destroyed).toBe(true);
});

test("nothing is sent behind the end, also if an upload was still arriving", async () => {
  const onError = vi.fn();
  const socket = new Duplex({ read() {}, write: (_chunk, _encoding, done) => done() });
  socket.on("error", onError);

  serve(socket, frameBytes(FRAME.HEADERS, FLAG.END_HEADERS, 1, POST), 60_000);
  await vi.advanceTimersByTimeAsync(5_000);

  expect(socket.writableEnded).toBe(true);
  expect(onError).not.toHaveBeenCalled();
});
