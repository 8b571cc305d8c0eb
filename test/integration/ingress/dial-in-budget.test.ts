// A step's result that the ingress refuses is lost, and the step runs again.
import { once } from "node:events";
import { connect } from "node:http2";
import { expect, onTestFinished, test } from "vitest";
import type { DialInService } from "#api/ingress/index";
import { eventually } from "#fixtures/eventually";
import { DialIns, dialInPartCodec } from "#runtime/invoker/index";
import { stub } from "../../unit/stub.ts";
import { RawClient, TestIngress } from "./support.ts";

const UPLOAD_BYTES = 999_000;

function frameOf(part: Parameters<typeof dialInPartCodec.encode>[0]): Buffer {
  const [prefix, message] = [Buffer.alloc(5), dialInPartCodec.encode(part)];
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

test.each(["own", "node"] as const)(
  "callers' uploads leave room for the result of a handler that dials in (%s)",
  async (http2) => {
    const dialIns = new DialIns();
    const carry = dialIns.carry.bind(dialIns);
    const service = stub<DialInService>({ nodeId: 1, findProblem: () => undefined, carry });
    const limits = { bodiesBytesMax: 1_000_000 };
    const { ingress, port } = await new TestIngress({ dialIns: service, http2 }, limits).start();
    const [caller, worker] = [new RawClient(port), connect(`http://127.0.0.1:${port}`)];
    const transport = dialIns.transportTo("away");
    onTestFinished(async () => {
      caller.destroy();
      worker.destroy();
      await transport.close();
      await ingress.close(0);
    });
    const head = `content-type: application/json\r\ncontent-length: ${UPLOAD_BYTES + 1}`;
    caller.send(
      `POST /Echo/echo HTTP/1.1\r\nhost: a\r\n${head}\r\n\r\n${"1".repeat(UPLOAD_BYTES)}`,
    );
    await eventually(() => expect(ingress.held()).toMatchObject({ bodyBytes: UPLOAD_BYTES }));
    const stream = worker.request({
      ":method": "POST",
      ":path": "/stet.deployment.v1.DialIn/Serve",
      "content-type": "application/grpc",
      "stet-name": "away",
    });
    const { promise: outcome, resolve } = Promise.withResolvers();
    transport.open(
      { method: "POST", path: "/", headers: [] },
      { onHead() {}, onData: (data) => resolve(data.length), onEnd() {}, onError: resolve },
    );
    await once(stream, "data");

    const result = frameOf({ head: { status: 200, headers: [] }, data: Buffer.alloc(100_000) });
    stream.on("error", () => undefined).write(result.subarray(0, -1));
    await eventually(() =>
      expect(ingress.held()).toMatchObject({ bodyBytes: UPLOAD_BYTES + result.length - 1 }),
    );
    stream.write(result.subarray(-1));

    expect(await outcome).toBe(100_000);
  },
);
