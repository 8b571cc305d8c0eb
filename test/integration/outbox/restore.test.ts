// A restored cluster and the outbox of its original, in a real PostgreSQL.
import { expect, onTestFinished, test } from "vitest";
import { createOutboxTableSql } from "#connectors/postgres-outbox/table-definition";
import { Postgres } from "#fixtures/postgres";
import { startShop } from "../../fixtures/outbox-shop.ts";
import { ask, post, SnapshotLab } from "../snapshots/snapshot-nodes.ts";

const PATIENT = { timeout: 50_000, interval: 50 };
const lab = SnapshotLab.use();

test("a released copy leaves the rows alone and says why, until it is resumed", async () => {
  const [shop, postgres] = [await startShop(), await Postgres.start()];
  onTestFinished(() => shop.close());
  onTestFinished(() => postgres.dispose());
  await postgres.query(createOutboxTableSql("outbox") ?? "");
  const insert = (text: string) =>
    postgres.query("INSERT INTO outbox (target, payload) VALUES ('Mailer/send', $1)", [text]);
  const called = () => [...shop.seen.values()].map(({ payload }) => String(payload)).sort();
  const rows = () => postgres.query("SELECT id FROM outbox");
  const original = await lab.start("original", lab.directory());
  await post(`${original.addresses.admin}deployments`, { uri: shop.uri });
  const source = postgres.url("outbox");
  const created = await post(`${original.addresses.admin}subscriptions`, { source });
  const { id } = (await created.json()) as { id: string };
  await ask(original, "snapshots.create");
  await insert("1");
  await expect.poll(called, PATIENT).toEqual(["1"]);
  await expect.poll(rows, PATIENT).toEqual([]);
  await lab.stop(original);
  await insert("2");

  const settings = { ...lab.directory(), WORKER__SNAPSHOTS__RESTORE: "new-cluster" };
  const copy = await lab.start("copy", settings);

  const url = `${copy.addresses.admin}stet/subscriptions/${id}`;
  const status = async () => (await fetch(url)).json();
  await expect.poll(status, PATIENT).toMatchObject({ state: "paused", lag: 1 });
  const problem = { message: expect.stringContaining("their calls are lost") };
  await expect.poll(() => copy.conditions.list(), PATIENT).toMatchObject([problem]);
  expect(called()).toEqual(["1"]);

  await post(`${url}/resume`, {});

  await expect.poll(called, PATIENT).toEqual(["1", "2"]);
  await expect.poll(rows, PATIENT).toEqual([]);
});
