// The fixtures are stores that released builds have written, as `record-backups.ts` describes.
import { readFileSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import { describe, expect, test } from "vitest";
import { chooseRestorePoint, verifyRestorePoint } from "#backup/backups/index";
import { MemoryStore } from "../../unit/backup/snapshots/memory-store.ts";
import { BackedUpBank, movedBy } from "../nodes/backed-up-bank.ts";
import type { RecordedBackups } from "./record-backups.ts";

function readBackups(name: string): RecordedBackups {
  const file = readFileSync(new URL(`fixtures/${name}/backups.json.gz`, import.meta.url));
  return JSON.parse(gunzipSync(file).toString());
}

async function restore({ objects, wallMs }: RecordedBackups, restoreBackup: string | undefined) {
  const store = new MemoryStore();
  for (const [key, text] of Object.entries(objects))
    await store.put(key, Buffer.from(text, "base64"));
  await verifyRestorePoint(await chooseRestorePoint(store, { name: restoreBackup }));
  const restore = { restoreBackup, wallMs };
  // With the seed of the recording, the new cluster would draw the fingerprint of the old one.
  return BackedUpBank.start({ seed: 2, machines: 1, store, restore, backup: {} });
}

describe.each(["v4", "v5", "v6", "v7", "v8"])("a folder of %s", (name) => {
  test.each([
    ["its backup", "four", 4],
    ["its archive", undefined, 10],
  ])("is restored from %s, and inherited", async (_, restoreBackup, count) => {
    const recorded = readBackups(name);

    const bank = await restore(recorded, restoreBackup);

    expect(movedBy(recorded.orders, await bank.finish())).toHaveLength(count);
    const { json } = await bank.manage("GET", "/stet/access/tokens");
    expect(json).toMatchObject({ tokens: [{ name: "root" }] });
    await bank.world.runFor(3_000);
    expect((await bank.list()).inherited).toHaveLength(1);
  });
});

test.each(["v5", "v6", "v7", "v8"])(
  "a link and a stream's token that %s signed still work",
  async (name) => {
    const recorded = readBackups(name);
    const bank = await restore(recorded, undefined);
    await bank.finish();

    const statuses: Record<string, unknown> = {};
    for (const [kind, path] of Object.entries(recorded.signed ?? {})) {
      const asking = bank.cluster.servers[0]?.ask({ port: "ingress", method: "GET", path });
      statuses[kind] = asking && (await bank.world.settle(asking, 60_000))?.status;
    }

    expect(statuses).toEqual({ stream: 200, link: 200 });
  },
);
