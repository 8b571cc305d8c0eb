// Whoever looks for a key whatever its scope needs all scopes: they are found out once.
import { afterEach, expect, test, vi } from "vitest";
import { MemoryEngine } from "#engine";
import { FakeCluster, idIn } from "#fixtures/partition-cluster";
import { objectTarget, request } from "#fixtures/partition-commands";
import { TABLES } from "#runtime/partition-store/keys";

let cluster: FakeCluster;

afterEach(() => cluster.close());

/** Lets an invocation hold a key of a scope. */
async function hold(scope: string): Promise<void> {
  const id = idIn(0, scope);
  const { host, invoker } = cluster.node(1);
  const asked = request(id, { target: { ...objectTarget(), handler: "hold", scope } });
  await host.request(id, {
    kind: "append-invocation",
    request: asked,
    mode: "send",
    fresh: true,
  });
  await invoker.whenRunning(id);
}

test("scopes are known after a restart without reading all keys, and new ones are added", async () => {
  const engine = new MemoryEngine();
  const iterate = vi.spyOn(engine, "iterate");
  cluster = await FakeCluster.start({ replicas: [1] });
  const restart = async () => {
    await cluster.node(1).host.close();
    await cluster.restart(1, engine);
    iterate.mockClear();
  };
  const readsKeys = () => iterate.mock.calls.some(([{ start }]) => start[2] === TABLES.instance);
  await restart();
  await hold("one");
  expect(await cluster.node(1).host.scopes(0)).toEqual(["one"]);
  expect(readsKeys()).toBe(true);

  await restart();
  expect(await cluster.node(1).host.scopes(0)).toEqual(["one"]);
  await hold("two");
  await restart();
  expect(await cluster.node(1).host.scopes(0)).toEqual(["one", "two"]);
  expect(readsKeys()).toBe(false);
});
