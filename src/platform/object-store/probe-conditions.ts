import type { Random } from "#base/random";
import { hasCode, ServerError } from "#core/errors/index";
import type { ObjectStore } from "./object-store.ts";

const ID_BYTES = 8;
const PROBE_BYTES_MAX = 1024;
const ADVICE =
  "nothing is written there. Use a store, or a version of it, that knows conditional writes";

/**
 * Makes sure, on an object of our own, that a store makes the conditional writes whose condition
 * holds, and refuses the others. Some that speak S3 ignore the conditions: there, writers would
 * destroy each other's work. Others refuse them all, which would look like another writer.
 *
 * @param folder where the object may be
 * @throws ServerError `OBJECT_STORE_REFUSED` when it does either; or what else went wrong
 */
export async function requireConditionalWrites(
  store: ObjectStore,
  folder: string,
  random: Random,
): Promise<void> {
  const id = Buffer.from(random.nextBytes(ID_BYTES)).toString("hex");
  const key = `${folder}/probe-${id}`;
  const first = await mustWrite(store, key, undefined);
  try {
    await mustWrite(store, key, first);
    const ignored: string[] = [];
    if (await tryWrite(store, key, "Overwritten.", undefined)) ignored.push("If-None-Match");
    if (await tryWrite(store, key, "Overwritten.", first)) ignored.push("If-Match");
    if (ignored.length === 0) return;
    const fault =
      `ignores ${ignored.join(" and ")} and overwrites objects, so that clusters could destroy ` +
      "each other's snapshots";
    throw unfit(store, key, fault);
  } finally {
    // One without the right to delete keeps a file of a few bytes.
    await store.delete(key).catch(() => undefined);
  }
}

/** Writes with a condition that holds; resolves with the new version. */
async function mustWrite(
  store: ObjectStore,
  key: string,
  version: string | undefined,
): Promise<string> {
  const text = version === undefined ? "Written to test conditions." : "Replaced to test them.";
  // A directory also refuses while the probe of another node holds the lock of the folder.
  if (store.location.startsWith("file:")) return await store.put(key, Buffer.from(text));
  const written = await tryWrite(store, key, text, version);
  if (written !== undefined) return written.version;
  // A write whose answer was lost is repeated, and then finds its own work.
  const found = await store.get(key, PROBE_BYTES_MAX);
  if (found !== undefined && Buffer.from(text).equals(found.bytes)) return found.version;
  const condition = version === undefined ? "If-None-Match" : "If-Match";
  throw unfit(store, key, `refuses a write with ${condition} although the condition holds`);
}

/** Resolves with `undefined` if the store says that the condition does not hold. */
async function tryWrite(
  store: ObjectStore,
  key: string,
  text: string,
  version: string | undefined,
): Promise<{ readonly version: string } | undefined> {
  try {
    return { version: await store.put(key, Buffer.from(text), { replaces: { version } }) };
  } catch (error) {
    if (hasCode(error, "OBJECT_CHANGED")) return undefined;
    throw error;
  }
}

function unfit({ location }: ObjectStore, key: string, fault: string): ServerError {
  return new ServerError("OBJECT_STORE_REFUSED", `${location} ${fault}: ${ADVICE}`, {
    details: { location, key },
  });
}
