// Debounce, batches and singletons with the real SDK, under virtual time.

import * as restate from "@restatedev/restate-sdk";
import { rpc } from "@restatedev/restate-sdk-clients";
import { expect, test } from "vitest";
import { type InvocationId, partitionKeyOf } from "#core/model/index";
import { TestServer } from "#libraries/testing/index";

const { handler } = restate.handlers;
const runs: unknown[] = [];

const search = restate.service({
  name: "Search",
  handlers: {
    index: handler(
      { metadata: { "stet.debounce": "quiet=5s, max-wait=1m", "stet.group": "{$.page}" } },
      async (_: restate.Context, edit: { page: string; version: number }) => {
        runs.push(edit);
        return edit.version;
      },
    ),
    embed: handler(
      { metadata: { "stet.batch": "max=100, max-wait=2s", "stet.concurrency": "1" } },
      async (_: restate.Context, texts: string[]) => {
        runs.push(texts);
        return texts.map(({ length }) => length);
      },
    ),
    rebuild: handler(
      { metadata: { "stet.singleton": "replace" } },
      async (context: restate.Context, name: string) => {
        await context.sleep({ hours: 1 });
        return name;
      },
    ),
    publish: handler(
      { metadata: { "stet.singleton": "replace" } },
      async (context: restate.Context, title: string | null): Promise<string> => {
        if (title !== null) return title;
        context
          .serviceSendClient(search)
          .unlock("page", restate.rpc.sendOpts({ delay: { hours: 1 } }));
        await context.run("lock", () => {});
        throw new Error("no title");
      },
    ),
    unlock: async (_: restate.Context, page: string): Promise<void> => {
      runs.push(page);
    },
    edit: async (context: restate.Context): Promise<void> => {
      for (let version = 1; version <= 20; version++) {
        context.serviceSendClient(search).index({ page: "b", version });
      }
    },
  },
});

test("calls are debounced, batched and replaced, and each has its own result", async () => {
  const server = await TestServer.start({ services: [search], logger: () => undefined });
  await using _ = { [Symbol.asyncDispose]: () => server.stop() };
  const { ingress, time } = server;
  const send = ingress.serviceSendClient(search);
  const once = <T>(idempotencyKey: string) => rpc.sendOpts<T>({ idempotencyKey });
  const show = async (id: string) =>
    (await fetch(`${server.adminAPIBaseUrl()}/stet/invocations/${id}`)).text();
  runs.length = 0;
  time.stop();

  const first = await send.index({ page: "a", version: 1 }, once("first"));
  await time.advance("4s");
  expect(await show(first.invocationId)).toContain("Waits in its group");
  const edit = { page: "a", version: 2 };
  const sent = [await send.index(edit), await send.index(edit), await send.index(edit)];
  // Calls without a key are in the partition of their group, so none overtakes another.
  const keys = sent.map(({ invocationId }) => partitionKeyOf(invocationId as InvocationId));
  expect(new Set(keys).size).toBe(1);
  await time.advance("1s");
  await ingress.serviceClient(search).edit();
  await time.advance("3s 999ms");
  expect(runs).toEqual([]);
  await time.advance("2s");
  expect(runs.splice(0)).toEqual([
    { page: "a", version: 2 },
    { page: "b", version: 20 },
  ]);
  expect(await ingress.result(first)).toBe(2);

  const one = await send.embed(["a", "bb"], once("one"));
  await time.advance("1s");
  const other = await send.embed(["ccc"], once("other"));
  await time.advance("1s");
  expect(runs).toEqual([["a", "bb", "ccc"]]);
  expect([await ingress.result(one), await ingress.result(other)]).toEqual([[1, 2], [3]]);

  const old = await send.rebuild("old", once("old"));
  await time.advance("1m");
  const newer = await send.rebuild("new", once("new"));
  await time.advance("1h");
  await expect(ingress.result(old)).rejects.toThrow("409");
  expect(await ingress.result(newer)).toBe("new");
});

test("a singleton kills a broken call, and that call's send still arrives", async () => {
  const server = await TestServer.start({ services: [search], logger: () => undefined });
  await using _ = { [Symbol.asyncDispose]: () => server.stop() };
  const { ingress, time } = server;
  runs.length = 0;
  time.stop();
  const options = rpc.sendOpts<string | null>({ idempotencyKey: "broken" });
  const broken = await ingress.serviceSendClient(search).publish(null, options);
  await time.advance("1m");

  await ingress.serviceSendClient(search).publish("A");
  await time.advance("10m");

  await expect(ingress.result(broken)).rejects.toThrow("killed");
  expect(runs).toEqual([]);
  await time.advance("1h");
  expect(runs).toEqual(["page"]);
});
