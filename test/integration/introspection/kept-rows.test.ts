// Answers that read only a part of the index again stay true.
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import type { Introspection } from "#api/introspection/index";
import { decodeJson } from "#base/json-bytes";
import type { InvocationList, InvocationSummary } from "#core/api-types/lists";
import type { InvocationId } from "#core/model/index";
import { idIn } from "#fixtures/partition-cluster";
import { objectTarget, request } from "#fixtures/partition-commands";
import { IndexedCluster, idsFound } from "./indexed-cluster.ts";

let life: IndexedCluster;
let index: Introspection;

beforeAll(async () => {
  life = await IndexedCluster.start();
  index = life.open(1, true);
  await idsFound(index, "");
});

afterAll(() => life.close());

const change = (id: InvocationId, kind: `${"kill" | "purge" | "attach"}-invocation`) =>
  life.cluster.node(1).host.request(id, { kind, invocationId: id });

async function causesOf(service: string): Promise<InvocationSummary["causes"]> {
  const answer = await index.ask({ kind: "summary", isRenewal: true });
  return decodeJson<InvocationSummary>(answer).causes.filter((cause) => cause.service === service);
}

async function fail(id: InvocationId): Promise<void> {
  await life.send(id, "hold", "a parcel");
  await life.cluster.node(1).invoker.whenRunning(id);
  life.cluster.node(1).invoker.reject(id, "out of stock");
  await change(id, "attach-invocation");
}

test("a cause has its earlier and its latest failures, as long as they are kept", async () => {
  const [early, late] = [idIn(0, "early"), idIn(1, "late")];
  life.cluster.wallAheadMs = -20 * 60_000;
  await fail(early);
  life.cluster.wallAheadMs = 0;
  const failed = async () => (await causesOf("Service")).filter(({ state }) => state === "failed");
  const [first] = await failed();
  expect(first).toMatchObject({ count: 1, ids: [early] });

  await fail(late);
  const [both] = await failed();
  expect(both).toMatchObject({ count: 2, ids: [late, early], since: first?.since });
  expect(Date.parse(both?.last_at ?? "") - Date.parse(both?.first_at ?? "")).toBeGreaterThan(6e5);
  expect(both?.history.filter((count) => count > 0)).toEqual([1, 1]);

  await change(early, "purge-invocation");
  expect(await failed()).toMatchObject([{ count: 1, ids: [late] }]);
});

test("a queue follows those that join it, and the one that holds its key", async () => {
  const ids = ["first", "second", "third"].map((name) => idIn(0, name));
  const [first, second] = ids as [InvocationId, InvocationId];
  const target = { ...objectTarget("k"), service: "Queue", handler: "hold" };
  const queue = async () => (await causesOf("Queue")).filter(({ state }) => state === "queued");
  for (const [waiting, id] of ids.entries()) {
    const asked = { kind: "append-invocation", mode: "send", fresh: true } as const;
    await life.cluster.node(1).host.request(id, { ...asked, request: request(id, { target }) });
    expect(await queue()).toMatchObject(waiting === 0 ? [] : [{ count: waiting, held_by: first }]);
  }

  await change(first, "kill-invocation");
  expect(await queue()).toMatchObject([{ count: 1, held_by: second }]);
});

test("the first page of a search has its newest matches", async () => {
  for (const place of [0, 1, 2, 3]) {
    life.cluster.wallAheadMs += 60_000;
    await life.send(idIn(0, `box ${place}`), "hold", "a BOX");
  }
  const terms = [{ field: "input", values: [{ parts: ["box"] }], isNot: false }] as const;
  const page = { sort: "newest", limit: 2, after: undefined } as const;
  const list = decodeJson<InvocationList>(await index.ask({ kind: "list", terms, ...page }));

  expect(list.invocations.map(({ id }) => id)).toEqual([idIn(0, "box 3"), idIn(0, "box 2")]);
  expect(list).toMatchObject({ count: 4, next_page: expect.any(String) });
});

test("an answer from an index that could not catch up says since when", async () => {
  const startMs = Date.now();
  const current = await index.ask({ kind: "traffic", isRenewal: true });
  const endMs = Date.now();
  const catchUp = vi.spyOn(life.cluster.node(1).host.feed, "catchUp").mockResolvedValue(false);
  onTestFinished(() => catchUp.mockRestore());

  const answer = await index.ask({ kind: "traffic", isRenewal: true });

  expect(decodeJson(answer)).toMatchObject({ indexing: null, renew_in_ms: expect.any(Number) });
  expect(decodeJson(current)).not.toHaveProperty("behind_since");
  const sinceMs = Date.parse(decodeJson<InvocationList>(answer).behind_since ?? "");
  expect(sinceMs).toBeGreaterThanOrEqual(startMs);
  expect(sinceMs).toBeLessThanOrEqual(endMs);
});
