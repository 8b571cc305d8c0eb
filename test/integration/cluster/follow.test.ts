// Somebody follows an invocation while the node that leads its partition is killed, three times.
// Needs the built server.
import { setTimeout as sleep } from "node:timers/promises";
import { Client, credentials } from "@grpc/grpc-js";
import { expect, test } from "vitest";
import { assertPresent } from "#base/assert";
import { eventually } from "#fixtures/eventually";
import { TestCluster } from "../../faults/failover/cluster.ts";
import { type Fields, follow } from "../ingress/typed-client.ts";

const KILLS = 3;
const STEPS = 60;
/** A bound for hangs, not for speed. */
const TIMEOUT_MS = 300_000;

test("who follows an invocation sees each event once, whoever is killed", {
  timeout: TIMEOUT_MS,
}, async () => {
  await using cluster = await TestCluster.ofThree({ partitionCount: 1 });
  await cluster.deploy();
  const addresses = cluster.nodes.map((node) => node.addresses.ingress);
  const sent = await fetch(`http://${addresses[0]}/Walk/go/send`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: String(STEPS),
  });
  const { invocationId } = (await sent.json()) as { readonly invocationId: string };
  const seen: Fields[] = [];
  // There is none while the leadership is handed over.
  const findLeader = () =>
    eventually(async () => assertPresent((await cluster.leaders()).get(0), "it has a leader"));
  const first = await findLeader();
  const following = followToTheEnd(invocationId, { addresses, first }, seen);
  for (let kill = 1; kill <= KILLS; kill++) {
    while (seen.length < (kill * STEPS) / KILLS) await sleep(20);
    const leader = await findLeader();
    cluster.signal(leader, "SIGKILL");
    await cluster.exited(leader);
    cluster.startNode(leader);
    await cluster.waitUntilSettled();
  }
  const cuts = await following;

  const steps = seen.flatMap((event): Fields[] =>
    [(event["step"] as Fields | undefined) ?? []].flat(),
  );
  const indexes = steps.map((step) => step["index"] ?? 0);
  expect(indexes).toEqual(indexes.map((_, index) => index));
  // Input and output; each step and each sleep with its result.
  expect(indexes).toHaveLength(4 * STEPS + 2);
  expect(seen.at(-1)).toMatchObject({ end: { output: { json: { numberValue: STEPS } } } });
  expect(cuts).toBeGreaterThan(0);
});

/** Goes on behind the last event, at one node after the other; returns how often it was cut. */
async function followToTheEnd(
  id: string,
  { addresses, first }: { readonly addresses: readonly string[]; readonly first: number },
  seen: Fields[],
): Promise<number> {
  for (let cuts = 0; ; cuts++) {
    const client = new Client(addresses[(first + cuts) % 3] ?? "", credentials.createInsecure());
    const cursor = seen.at(-1)?.["cursor"];
    const stream = follow(client, { invocation: { invocation_id: id }, cursor });
    stream.on("error", () => {}); // Iterating rejects with it.
    try {
      for await (const event of stream) seen.push(event);
    } catch {
      await sleep(50);
    }
    client.close();
    if (seen.at(-1)?.["end"] !== undefined) return cuts;
  }
}
