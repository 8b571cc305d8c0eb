import { once } from "node:events";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { systemScheduler } from "#async/timers";
import { probeDeployment } from "#node/deployments/discover";
import { createTransport } from "#runtime/invoker/index";
import { stub } from "../../unit/stub.ts";

test("a probe without a response reaches its deployment only if it has opened a connection", async () => {
  const server = createServer(() => undefined);
  await once(server.listen(0, "127.0.0.1"), "listening");
  const uri = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const transport = createTransport({ uri, protocol: "h2" });
  onTestFinished(() => transport.close().then(() => void server.close()));
  const probe = (timeoutMs: number) =>
    probeDeployment(
      transport,
      stub({ uri, httpVersion: "h2", additionalHeaders: [] }),
      stub({ scheduler: systemScheduler, timeoutMs, clusterName: "test" }),
    );

  expect([await probe(8_000), await probe(100)]).toEqual([true, false]);
});
