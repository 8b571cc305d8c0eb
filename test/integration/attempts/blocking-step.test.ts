// Method: a step really blocks its thread, and sends its heartbeats with Node's own `fetch`.
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { StepControl } from "#libraries/client/running-steps";

test("the heartbeats of a step that blocks its event loop arrive when it yields", async () => {
  let arrived = 0;
  const server = createServer((_, response) => {
    arrived++;
    response.writeHead(204, { "stet-attempt-state": "running", connection: "close" }).end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const request = {
    attemptCompletedSignal: new AbortController().signal,
    attemptHeaders: new Map([["stet-heartbeat", "token"]]),
  };
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;

  await new StepControl({ request: () => request } as never, url).run(0, async ({ heartbeat }) => {
    // After a file, the timers that are overdue run before the next read of a socket.
    await readFile(import.meta.filename);
    for (let second = 0; second < 11; second++) {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_020);
      heartbeat();
    }
    await expect.poll(() => arrived).toBe(3);
  });
});
