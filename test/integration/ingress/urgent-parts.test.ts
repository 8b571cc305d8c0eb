// A request that waits in the server's output would outlast a freeze, and then be stale.
import { once } from "node:events";
import { connect } from "node:http2";
import { expect, onTestFinished, test, vi } from "vitest";
import type { DialInService } from "#api/ingress/index";
import { EMPTY_MESSAGE } from "#fixtures/grpc-web-status";
import { SocketWriter } from "#http2/socket-writer";
import { stub } from "../../unit/stub.ts";
import { TestIngress } from "./support.ts";

test.each([
  ["/stet.deployment.v1.DialIn/Serve", 1],
  ["/grpc.health.v1.Health/Watch", 0],
])("the first message of %s asks for %i early writes", async (path, count) => {
  const dialIns = stub<DialInService>({
    nodeId: 1,
    findProblem: () => undefined,
    async *carry() {
      yield Buffer.from("request");
    },
  });
  const { ingress, port } = await new TestIngress({ dialIns }).start();
  const hurry = vi.spyOn(SocketWriter.prototype, "hurry");
  const client = connect(`http://127.0.0.1:${port}`);
  onTestFinished(async () => {
    hurry.mockRestore();
    client.destroy();
    await ingress.close();
  });
  const headers = { "content-type": "application/grpc", "stet-name": "away" };

  const stream = client.request({ ":method": "POST", ":path": path, ...headers });
  await once(stream.end(EMPTY_MESSAGE), "data");

  expect(hurry).toHaveBeenCalledTimes(count);
});
