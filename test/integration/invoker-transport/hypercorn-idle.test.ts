// Hypercorn closes a connection that has had no request for 5 s, without a GOAWAY. Pings do not
// count, so only the client's clock can keep a request from meeting that moment.
import { afterEach, expect, test, vi } from "vitest";
import { FLAG, FRAME } from "#http2/protocol";
import { start, stop } from "./raw-client.ts";
import { literal, type RawConnection, STATUS_200 } from "./raw-http2.ts";

afterEach(stop);

const HYPERCORN = literal("server", "hypercorn-h2");

test.for([
  ["plain Hypercorn", 3_000, 3, [HYPERCORN]],
  ["plain Hypercorn", 2_999, 1, [HYPERCORN]],
  ["the library's server", 3_000, 1, [HYPERCORN, literal("stet-worker", "one")]],
  ["another server", 3_000, 1, []],
] as const)("three calls of %s, %i ms apart, use %i connections", async (row) => {
  const [, pauseMs, count, fields] = row;
  let nowMs = Math.ceil(performance.now());
  using _clock = vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  const head = Buffer.concat([STATUS_200, ...fields]);
  const used = new Set<RawConnection>();
  const { open } = await start(
    { connectionsMax: 1 },
    {
      onFrame({ type, flags, streamId, payload }, connection) {
        if (type === FRAME.PING && flags === 0) connection.send(type, FLAG.ACK, 0, payload);
        if (type !== FRAME.HEADERS) return;
        used.add(connection);
        connection.send(type, FLAG.END_HEADERS | FLAG.END_STREAM, streamId, head);
      },
    },
  );

  for (let made = 0; made < 3; made++) {
    const { stream, recorder } = open();
    stream.end();
    await recorder.over();
    expect(recorder.error).toBeUndefined();
    nowMs += pauseMs;
  }

  expect(used.size).toBe(count);
});
