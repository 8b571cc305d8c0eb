// Whoever follows an invocation hears each entry once, wherever its partition is led.
import { afterEach, beforeEach, expect, test } from "vitest";
import { FakeCluster, idIn } from "#fixtures/partition-cluster";
import { bytes, request, target } from "#fixtures/partition-commands";
import { ProgressFollower, progressTokenOf } from "#runtime/partition/index";

const SIGNALS = 12;
const NOTHING_KNOWN = { incarnation: undefined, entryCount: 0, mark: undefined };
let cluster: FakeCluster;

beforeEach(async () => {
  cluster = await FakeCluster.start({ replicas: [1, 2] });
});

afterEach(async () => {
  await cluster.close();
});

test("a follower at any node loses and repeats nothing while leaders change", async () => {
  const id = idIn(0, "followed");
  const content = request(id, { target: target({ handler: "hold" }) });
  const asked = { kind: "append-invocation", request: content, mode: "send" } as const;
  await cluster.node(1).host.request(id, { ...asked, fresh: true });
  const bodies: string[] = [];
  const follower = new ProgressFollower(cluster.node(3).host, id, NOTHING_KNOWN);
  const signal = new AbortController().signal;
  const following = (async () => {
    while (bodies.length < SIGNALS + 1) {
      const news = await follower.next(signal);
      if (news.kind !== "progress") throw new Error(`The invocation is ${news.kind}`);
      const { entries } = news.progress;
      bodies.push(...entries.map(({ body }) => Buffer.from(body).toString("latin1")));
    }
  })();

  for (let number = 0; number < SIGNALS; number++) {
    if (number % 3 === 2) await cluster.group(0).elect(number % 2 === 0 ? 1 : 2);
    const result = { kind: "success", value: bytes(`<${number}>`) } as const;
    const signal = {
      kind: "append-signal",
      invocationId: id,
      signal: `s${number}`,
      result,
    } as const;
    await cluster.node(3).host.request(id, signal);
  }
  await following;

  const numbers = bodies.flatMap((body) => /<(\d+)>/.exec(body)?.[1] ?? []);
  expect(numbers).toEqual(Array.from({ length: SIGNALS }, (_, number) => `${number}`));
});

test("one who leaves frees what waits for news", async () => {
  const id = idIn(0, "left");
  const content = request(id, { target: target({ handler: "hold" }) });
  const asked = { kind: "append-invocation", request: content, mode: "send" } as const;
  await cluster.node(1).host.request(id, { ...asked, fresh: true });
  const { host } = cluster.node(1);
  const first = await host.progress({
    invocationId: id,
    known: NOTHING_KNOWN,
  });
  if (first === undefined) throw new Error("The invocation is gone");
  const client = new AbortController();
  const known = { incarnation: first.incarnation, entryCount: 1, mark: progressTokenOf(first) };
  const waiting = host.progress({ invocationId: id, known }, client.signal);
  client.abort();
  await expect(waiting).rejects.toMatchObject({ code: "REQUEST_ABORTED" });
});

test("one who follows a run hears that another one has its id", async () => {
  const id = idIn(0, "again");
  const { host } = cluster.node(1);
  const signal = new AbortController().signal;
  const run = async () => {
    const content = request(id, { target: target({ handler: "echo" }) });
    const asked = { kind: "append-invocation", request: content, mode: "call" } as const;
    await host.request(id, { ...asked, fresh: false });
  };
  const follower = new ProgressFollower(host, id, NOTHING_KNOWN);
  await run();
  expect(await follower.next(signal)).toMatchObject({ kind: "progress" });

  await host.request(id, { kind: "purge-invocation", invocationId: id });
  expect(await follower.next(signal)).toEqual({ kind: "gone" });
  await run();
  expect(await follower.next(signal)).toEqual({ kind: "replaced" });
});
