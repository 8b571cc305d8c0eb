// The fixture is the store of a `BackedUpBank` of revision 3d3df94b: four transfers, the backup
// "four", a token, and six more transfers that only the archive has.
import { readFileSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { chooseRestorePoint, verifyRestorePoint } from "#backup/backups/index";
import { MemoryStore } from "../../unit/backup/snapshots/memory-store.ts";
import { BackedUpBank, movedBy, type Order } from "../nodes/backed-up-bank.ts";

interface Recorded {
  readonly wallMs: number;
  readonly orders: readonly Order[];
  readonly objects: Readonly<Record<string, string>>;
}

const file = readFileSync(new URL("fixtures/v4/backups.json.gz", import.meta.url));
const { wallMs, orders, objects } = JSON.parse(gunzipSync(file).toString()) as Recorded;

test.each([
  ["its backup", "four", 4],
  ["its archive", undefined, 10],
])("a folder of format 4 is restored from %s, and inherited", async (_, restoreBackup, count) => {
  const store = new MemoryStore();
  for (const [key, text] of Object.entries(objects))
    await store.put(key, Buffer.from(text, "base64"));
  await verifyRestorePoint(await chooseRestorePoint(store, { name: restoreBackup }));

  const restore = { restoreBackup, wallMs };
  const bank = await BackedUpBank.start({ seed: 1, machines: 1, store, restore, backup: {} });

  expect(movedBy(orders, await bank.finish())).toHaveLength(count);
  const { json } = await bank.manage("GET", "/stet/access/tokens");
  expect(json).toMatchObject({ tokens: [{ name: "root" }] });
  await bank.world.runFor(3_000);
  expect((await bank.list()).inherited).toHaveLength(1);
});
