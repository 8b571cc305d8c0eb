/** The request that starts an attempt: deployment, version, headers, state. */

import { describe, expect, test } from "vitest";
import { Secret } from "#base/secret";
import { COMMAND_TYPES, invocationIdToBytes } from "#core/model/index";
import { FakeNode, OBJECT } from "./fake-node.ts";
import { startOf } from "./observations.ts";

describe("the request", () => {
  test("carries the headers of the protocol and the replay", () => {
    const node = new FakeNode();
    const id = node.invoke(OBJECT, {
      traceParent: "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01",
      idempotencyKey: "i",
    });
    const { request } = node.stream;

    expect(request.method).toBe("POST");
    expect(request.path).toBe("/prefix/invoke/Obj/h?q=1");
    expect([...(request.staticHeaders ?? []), ...request.headers]).toEqual([
      ["content-type", "application/vnd.restate.invocation.v7"],
      ["accept", "application/vnd.restate.invocation.v7"],
      ["x-restate-cluster-name", "test-cluster"],
      ["x-extra", "1"],
      ["stet-keep-alive", "1"],
      ["x-restate-invocation-id", id],
      ["x-restate-service-key", "k%2F1"],
      ["traceparent", "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"],
      ["stet-attempt-start", `${node.clock.nowMs()}`],
    ]);
    expect(startOf(node)).toMatchObject({
      debugId: id,
      knownEntries: 1,
      key: "k/1",
      idempotencyKey: "i",
      partialState: false,
    });
    expect(new Uint8Array(startOf(node).id)).toEqual(invocationIdToBytes(id));
    expect(node.stream.sent.map(({ type }) => type)).toEqual([0, COMMAND_TYPES.input]);
    expect(node.stream.isEnded).toBe(false);
  });

  test.each([
    [
      "a deployment",
      {},
      [
        ["x-gateway", "key"],
        ["stet-keep-alive", "1"],
      ],
    ],
    ["no built-in deployment, which would pass them to webhooks", { isBuiltIn: true }, []],
  ] as const)("carries the node's headers to %s", (_, deployment, expected) => {
    const headers = [
      ["x-extra", new Secret("loses against the deployment's")],
      ["x-gateway", new Secret("key")],
    ] as const;
    const node = new FakeNode({ headers });
    node.schema.addDeployment(deployment);
    node.invoke();

    expect(node.stream.request.staticHeaders?.slice(3)).toEqual([["x-extra", "1"], ...expected]);
  });

  const URL_HEADER = "stet-ingress-url";
  const own = [[URL_HEADER, new Secret("http://gateway")]] as const;

  test.each([
    ["a deployment", {}, ["http://node:8080"]],
    ["a deployment that has its own", { additionalHeaders: own }, ["http://gateway"]],
    ["a built-in deployment", { isBuiltIn: true }, []],
  ] as const)("has the right URL of the ingress for %s", (_, deployment, expected) => {
    const ingress = { url: () => "http://node:8080", whenKnown: () => undefined };
    const node = new FakeNode({ ingress });
    node.schema.addDeployment(deployment);
    node.invoke();

    const sent = node.stream.request.staticHeaders?.filter(([name]) => name === URL_HEADER);
    expect(sent?.map(([, value]) => value)).toEqual(expected);
  });

  test("waits until a starting node knows the URL of its ingress", async () => {
    const opening = Promise.withResolvers<void>();
    let url: string | undefined;
    const whenKnown = () => (url === undefined ? opening.promise : undefined);
    const node = new FakeNode({ ingress: { url: () => url, whenKnown } });
    node.invoke();
    expect(node.streams).toEqual([]);

    url = "http://node:40001";
    opening.resolve();
    await opening.promise;

    expect(node.stream.request.staticHeaders).toContainEqual([URL_HEADER, url]);
  });

  test("keeps its static headers between calls, so that they are encoded once", () => {
    const node = new FakeNode();
    node.invoke();
    node.invoke();

    expect(node.streams[0]?.request.staticHeaders).toBe(node.streams[1]?.request.staticHeaders);
  });

  test.each([
    [6, 6],
    [7, 7],
    [9, 7],
  ])("a deployment up to version %i is called with version %i", (max, version) => {
    const node = new FakeNode();
    node.schema.addDeployment({ maxProtocolVersion: max });
    node.invoke(OBJECT, { idempotencyKey: "i" });

    expect(node.stream.request.staticHeaders?.[0]?.[1]).toBe(
      `application/vnd.restate.invocation.v${version}`,
    );
    expect(startOf(node).idempotencyKey ?? undefined).toBe(version === 7 ? "i" : undefined);
  });

  test("a server that is held back to version 6 does not use version 7", () => {
    const node = new FakeNode({ protocolVersionMax: 6 });
    node.invoke();

    expect(node.stream.request.staticHeaders?.[0]?.[1]).toMatch(/v6$/);
  });
});

describe("state", () => {
  const entries = [["a", Uint8Array.of(1)] as const];

  test("goes with Start, in full or marked partial", () => {
    for (const partial of [false, true]) {
      const node = new FakeNode();
      node.state = { entries, partial };
      node.invoke(OBJECT);

      expect(startOf(node).stateMap).toHaveLength(1);
      expect(startOf(node).partialState).toBe(partial);
    }
  });

  test.each([
    ["lazy handler", { preloadedStateKeys: [] }, {}],
    ["limit of zero", {}, { eagerStateBytesMax: 0 }],
  ])("%s: nothing is sent, and nothing is claimed", (_name, options, limits) => {
    const node = new FakeNode({ limits });
    node.schema.options = { ...node.schema.options, ...options };
    node.state = { entries, partial: false };
    node.invoke(OBJECT);

    expect(startOf(node)).toMatchObject({ stateMap: [], partialState: true });
  });

  test("a handler that names keys gets those", () => {
    const node = new FakeNode();
    node.schema.options = { ...node.schema.options, preloadedStateKeys: ["a"] };
    node.state = { entries, partial: true };
    node.invoke(OBJECT);

    expect(node.selections).toMatchObject([{ keys: ["a"] }]);
    expect(startOf(node)).toMatchObject({ stateMap: [{}], partialState: true });
  });

  test("plain services claim nothing", () => {
    const node = new FakeNode();
    node.invoke();

    expect(startOf(node)).toMatchObject({ stateMap: [], partialState: true });
  });
});
