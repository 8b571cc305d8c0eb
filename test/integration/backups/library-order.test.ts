// A call of the library keeps the order of its journal through a backup and a restore.
import { once } from "node:events";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import * as restate from "@restatedev/restate-sdk";
import { expect, onTestFinished, test } from "vitest";
import * as stet from "#libraries/handlers/index";
import { ask, call, post, SnapshotLab } from "../snapshots/snapshot-nodes.ts";

const PATIENT = { timeout: 60_000, interval: 50 };
const lab = SnapshotLab.use();

/** Serves a handler whose fast branch takes two steps while the slow one waits for `gate`. */
async function serveBranches(gate: Promise<void>) {
  const begun: string[] = [];
  const firstEnd = Promise.withResolvers<void>();
  const work = async (context: stet.Context<string | undefined>) => {
    const ends: string[] = [];
    const step = (name: string, wait?: Promise<void>) =>
      context.step(name, async () => {
        begun.push(name);
        await wait;
      });
    const branch = async (speed: string, wait?: Promise<void>) => {
      await step(speed, wait);
      await step(`after ${speed}`);
      ends.push(speed);
      firstEnd.resolve();
    };
    await Promise.all([branch("slow", gate), branch("fast")]);
    return { order: context.request().headers.get("stet-library-order"), ends };
  };
  const options = { retryPolicy: { maxAttempts: 3, onMaxAttempts: "kill" } } as const;
  const services = [stet.service({ name: "Branches", scope: "none", options, handlers: { work } })];
  const server = createServer(restate.createEndpointHandler({ services, logger: () => undefined }));
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const uri = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { uri, begun, firstEnd: firstEnd.promise };
}

test("a restored call goes on in its order, and repeats no recorded step", async () => {
  const gate = Promise.withResolvers<void>();
  const { uri, begun, firstEnd } = await serveBranches(gate.promise);
  const backups = `file://${lab.folder}/backups`;
  const manual = { BACKUP__DESTINATION: backups, BACKUP__INTERVAL: "0s" };
  const original = await lab.start("original", { ...manual, DEFAULT_NUM_PARTITIONS: "1" });
  await post(`${original.addresses.admin}deployments`, { uri });
  const { invocationId } = (await call(original, "Branches/work/send")) as { invocationId: string };
  await firstEnd;
  await ask(original, "backups.create");
  const listed = async () => (await ask<{ backups: unknown[] }>(original, "backups.list")).backups;
  await expect.poll(listed, PATIENT).toHaveLength(1);
  await lab.stop(original);
  gate.resolve();

  const copy = await lab.start("copy", {
    WORKER__SNAPSHOTS__RESTORE: "paused",
    WORKER__SNAPSHOTS__RESTORE_FROM: backups,
    WORKER__SNAPSHOTS__RESTORE_PARTITIONS: "2",
  });
  await ask(copy, "cluster.release");

  const answer = await fetch(`${copy.addresses.ingress}restate/attach/${invocationId}`);
  expect(await answer.json()).toEqual({ order: "3", ends: ["fast", "slow"] });
  // The first two steps begin at the same time.
  expect(begun.slice(0, 2).toSorted()).toEqual(["fast", "slow"]);
  expect(begun.slice(2)).toEqual(["after fast", "slow", "after slow"]);
});
