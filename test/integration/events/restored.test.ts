// Events of a cluster that was restored paused, and is released in parts.
import { expect, onTestFinished, test } from "vitest";
import { exchange, Receiver, serveOrders } from "#fixtures/webhooks";
import { ask, call, SnapshotLab } from "../snapshots/snapshot-nodes.ts";

const PATIENT = { timeout: 40_000, interval: 50 };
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
