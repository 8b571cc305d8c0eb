// What a replay check does with a target that it cannot open, or that lacks a named call's service.
import { once } from "node:events";
import { constants, createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { type ReplayRequest, ReplayTarget, replayCalls } from "#runtime/replay-check/index";

test("a target closes its connection if the request for the manifest fails", async () => {
  const server = createServer().on("stream", (stream) => {
    stream.on("error", () => {}).close(constants.NGHTTP2_INTERNAL_ERROR);
  });
  onTestFinished(() => void server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const closed = new Promise((resolve) => {
    server.on("session", (session) => session.on("close", () => resolve("closed")));
  });
  const { port } = server.address() as AddressInfo;

  await expect(ReplayTarget.open(`http://127.0.0.1:${port}`, false)).rejects.toThrow();

  expect(await closed).toBe("closed");
});

test("a named call fails the check if the new code lacks its service", async () => {
  const call = { id: "inv_1", service: "Cart" };
  const needs = [{ ...call, kind: "queued", handler: "add", deployment: "dp_1", count: 1 }];
  const ask = async (query: string) => (query.includes("journal_size") ? [] : [call]);
  const target = new ReplayTarget({ services: [] } as never, vi.fn());
  const request = { ask, target, needs, ids: [call.id], count: 1 } as unknown as ReplayRequest;

  expect(await replayCalls(request)).toMatchObject({ calls: 1, failures: 1 });
});
