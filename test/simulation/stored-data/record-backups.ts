/**
 * Records the store of a `BackedUpBank`: four transfers, a stream, the backup "four", a token, and
 * six more transfers that only the archive has.
 */
import { gzipSync } from "node:zlib";
import { BackedUpBank, type Order } from "../nodes/backed-up-bank.ts";

export interface RecordedBackups {
  readonly wallMs: number;
  readonly orders: readonly Order[];
  /** The objects of the store by their keys, in base64. */
  readonly objects: Readonly<Record<string, string>>;
  /** Paths on the ingress that the recording build has signed; missing before format 5. */
  readonly signed?: { readonly stream: string; readonly link: string };
}

export async function recordBackups(): Promise<Uint8Array> {
  const bank = await BackedUpBank.start({
    seed: 1,
    machines: 1,
    settings: { partitionCount: 2 },
    backup: { intervalMs: undefined, archiveIntervalMs: 1_000 },
  });
  const sign = async (path: string, json: object) => {
    const answer = await bank.manage("POST", path, { ...json, expires_in: "300d" });
    const signed = answer.json["path"];
    if (signed === undefined) throw new Error(`${path} answered ${JSON.stringify(answer)}`);
    return signed;
  };
  await bank.transfer(4);
  const signed = {
    stream: await sign("/stet/streams/tokens", { scope: "acme", name: "chat/7" }),
    link: await sign("/stet/links", { action: "result", invocation: bank.orders[0]?.id }),
  };
  await bank.backUp({ name: "four" });
  await bank.transfer(6);
  await bank.manage("POST", "/stet/access/tokens", { name: "root", roles: ["admin"] });
  await bank.world.runFor(5_000);
  const objects: Record<string, string> = {};
  for (const [key, { bytes }] of bank.store.objects) {
    objects[key] = Buffer.from(bytes).toString("base64");
  }
  const { world, orders } = bank;
  const recorded: RecordedBackups = { wallMs: world.wallMs, orders, objects, signed };
  return gzipSync(JSON.stringify(recorded), { level: 9 });
}
