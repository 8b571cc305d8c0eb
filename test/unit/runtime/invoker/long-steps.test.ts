/** Steps that take long on deployments without streams, in virtual time. */
import { setImmediate as turn } from "node:timers/promises";
import { describe, expect, test } from "vitest";
import type { ManifestOptions } from "#core/model/index";
import { invocationContentType } from "#core/service-protocol/index";
import { STANDARD_SCHEMA_DEFAULTS } from "#fixtures/schema-defaults";
import { LambdaTransport, type Transport } from "#runtime/invoker/index";
import { type DeployedHandler, resolveHandler } from "#runtime/schema/resolve";
import { FakeNode } from "./fake-node.ts";
import { END, output, run } from "./messages.ts";

const MINUTE_MS = 60_000;

/** A node whose `streams` are its requests to the Lambda service. */
function withFunction(abortTimeoutMs = 10 * MINUTE_MS) {
  const node: FakeNode = new FakeNode({ transports: () => lambda });
  const keys = { accessKeyId: "id", secretAccessKey: "secret", sessionToken: undefined };
  const lambda: Transport = new LambdaTransport({
    ...{ arn: "arn:aws:lambda:eu-west-1:123456789012:function:shop:1", region: "eu-west-1" },
    ...{ endpoint: "http://127.0.0.1:1", connect: () => node.transport },
    ...{ clock: node.clock, scheduler: node.scheduler, jitter: () => 1 },
    credentials: () => ({ get: async () => keys, forget: () => undefined }),
    compressFromBytes: undefined,
  });
  node.schema.addDeployment({ protocolMode: "request-response", lambda: {} });
  node.schema.options = { ...node.schema.options, inactivityTimeoutMs: 0, abortTimeoutMs };
  return node;
}

async function pass(node: FakeNode, durationMs: number): Promise<void> {
  await turn();
  node.pass(durationMs);
  await turn();
}

describe("a Lambda function", () => {
  test.for([10 * MINUTE_MS, 1_000])(
    "that returns after 15 minutes has run once, with an abort timeout of %i ms",
    async (abortTimeoutMs) => {
      const node = withFunction(abortTimeoutMs);
      node.invoke();
      await pass(node, 15 * MINUTE_MS);
      expect(node.events).toEqual([]);

      const headers = { "content-type": invocationContentType(7) };
      const body = Buffer.concat([output(), END]).toString("base64");
      node.stream.head(200, { "content-type": "application/json" });
      node.stream.send(
        Buffer.from(JSON.stringify({ statusCode: 200, headers, body, isBase64Encoded: true })),
      );
      node.stream.end();

      await expect.poll(() => node.events.at(-1)).toEqual({ kind: "end" });
      expect(node.streams).toHaveLength(1);
    },
  );

  test("whose answer never comes fails the attempt when it cannot be running any more", async () => {
    const node = withFunction();
    node.invoke();
    await pass(node, 16 * MINUTE_MS - 1);
    expect(node.events).toEqual([]);

    await pass(node, 1);

    expect(node.events).toMatchObject([{ kind: "fail-attempt" }]);
    expect(node.stream.isReset).toBe(true);
  });

  test("gets its whole time after its call has waited for a connection", async () => {
    const node = withFunction();
    for (let count = 0; count <= 1024; count++) node.invoke();
    await pass(node, 9 * MINUTE_MS);
    expect(node.streams).toHaveLength(1024);

    node.stream.fail("CONNECTION_LOST");
    await pass(node, 15 * MINUTE_MS);

    expect(node.streams[1024]?.isReset).toBe(false);
  });
});

describe("a deployment that answers each request once", () => {
  test.for<[ManifestOptions, number]>([
    [{}, 10],
    [{ inactivityTimeoutMs: 20 * MINUTE_MS }, 30],
  ])(
    "with the options %j has %i minutes for a step, also if it is paused",
    ([options, minutes]) => {
      const node = new FakeNode();
      const deployment = { protocolMode: "request-response" } as const;
      const place = {
        deployment,
        service: { options },
        handler: { options: {} },
      } as DeployedHandler;
      node.schema.addDeployment(deployment);
      node.schema.options = resolveHandler(place, STANDARD_SCHEMA_DEFAULTS).options;
      const id = node.invoke();
      node.stream.head();
      node.stream.send(run(1));
      node.pass(5 * MINUTE_MS);
      node.invoker.endAfterStep(id, 1);
      node.pass((minutes - 5) * MINUTE_MS);
      expect(node.stream.isReset).toBe(false);

      node.pass(5_000);

      expect(node.stream.isReset).toBe(true);
    },
  );
});
