// Events of a restored cluster.
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { exchange, Receiver, serveOrders } from "#fixtures/webhooks";
import { ask, call, SnapshotLab, type TestNode } from "../snapshots/snapshot-nodes.ts";

const PATIENT = { timeout: 50_000, interval: 50 };
const lab = SnapshotLab.use();

test("events of a released service wait for their destination's release, or the full one", async () => {
  const [deployment, receiver] = [await serveOrders(), new Receiver()];
  onTestFinished(() => void [deployment.close(), receiver.close()]);
  await receiver.listen();
  const original = await lab.start("original", lab.directory());
  const { admin } = original.addresses;
  await exchange("POST", `${admin}deployments`, { uri: deployment.uri });
  for (const name of ["early", "late"]) {
    await exchange("PUT", `${admin}stet/events/destinations/${name}`, {
      url: receiver.urlOf(name),
    });
  }
  await ask(original, "snapshots.create");
  await lab.stop(original);
  const settings = { ...lab.directory(), WORKER__SNAPSHOTS__RESTORE: "paused" };
  const copy = await lab.start("copy", settings);

  await ask(copy, "cluster.releaseServices", { services: ["Orders"] });
  for (const name of ["late", "early"]) await call(copy, "Orders/k/count", name);
  await ask(copy, "cluster.releaseServices", { services: ["stet.events.early"] });

  await expect.poll(() => receiver.at("early"), PATIENT).toHaveLength(1);
  expect(receiver.at("late")).toEqual([]);
  await ask(copy, "cluster.release");
  await expect.poll(() => receiver.at("late"), PATIENT).toHaveLength(1);
  expect(receiver.at("early")).toHaveLength(1);
});

test("encrypted events come again with their ids, unless they say something else", async () => {
  const [deployment, receiver] = [await serveOrders(), new Receiver()];
  onTestFinished(() => void [deployment.close(), receiver.close()]);
  await receiver.listen();
  const file = join(lab.folder, "master.key");
  writeFileSync(file, randomBytes(32).toString("hex"));
  const settings = { ...lab.directory(), ENCRYPTION__MASTER_KEY_FILE: file };
  const original = await lab.start("original", settings);
  const { admin } = original.addresses;
  await exchange("POST", `${admin}deployments`, { uri: deployment.uri });
  // Keys are kept so long that the test lies within one period.
  await exchange("PATCH", `${admin}services/Orders`, { idempotency_retention: "36500d" });
  await exchange("PUT", `${admin}stet/events/destinations/out`, { url: receiver.urlOf("out") });
  await exchange("PUT", `${admin}stet/events/rules/all`, { destination: "out", service: "Orders" });
  await ask(original, "snapshots.create");
  const work = async ({ addresses }: TestNode, word: string) => {
    const known = receiver.at("out").length;
    const calls = [
      ["emit", { to: "out", events: ["same", "same", word] }],
      ["echo", "same"],
      ["fail", "same"],
      ["echo", word],
    ] as const;
    for (const [i, [handler, input]] of calls.entries()) {
      const url = `${addresses.ingress}Orders/k/${handler}`;
      await exchange("POST", url, input, { "idempotency-key": `${i}` });
    }
    await expect.poll(() => receiver.at("out"), PATIENT).toHaveLength(known + 7);
    const heard = receiver.at("out").slice(known);
    return heard.map(({ headers }) => headers["webhook-id"]);
  };
  const first = await work(original, "approved");
  await lab.stop(original);

  const copy = await lab.start("copy", { ...settings, WORKER__SNAPSHOTS__RESTORE: "new-cluster" });
  const repeat = await work(copy, "declined");

  expect(repeat.map((id) => first.indexOf(id))).toEqual([0, 1, -1, 3, 4, 5, -1]);
});
