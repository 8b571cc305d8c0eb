import type { Random } from "#base/random";
import { hasCode, ServerError } from "#core/errors/index";
import type { ObjectStore } from "./object-store.ts";

const ID_BYTES = 8;
/** Looks like a version of every kind of store, and is none. */
const NO_VERSION = '"00000000000000000000000000000000"';

/**
 * Makes sure that a store refuses conditional writes whose condition does not hold, on an object of
 * our own. Some that speak S3 ignore the conditions: there, writers would destroy each other's
 * work.
 *
 * @param folder where the object may be
 * @throws ServerError `OBJECT_STORE_REFUSED` when it overwrites; or what else went wrong
 */
export async function requireConditionalWrites(
  store: ObjectStore,
  folder: string,
  random: Random,
): Promise<void> {
  const id = Buffer.from(random.nextBytes(ID_BYTES)).toString("hex");
  const key = `${folder}/probe-${id}`;
  const bytes = new TextEncoder().encode("Written to see whether conditions are kept.\n");
  await store.put(key, bytes);
  try {
    const ignored: string[] = [];
    if (await isWritten(store, key, undefined)) ignored.push("If-None-Match");
    if (await isWritten(store, key, NO_VERSION)) ignored.push("If-Match");
    if (ignored.length > 0) throw overwrites(store, key, ignored);
  } finally {
    // One without the right to delete keeps a file of a few bytes.
    await store.delete(key).catch(() => undefined);
  }
}

async function isWritten(
  store: ObjectStore,
  key: string,
  version: string | undefined,
): Promise<boolean> {
  try {
    await store.put(key, new TextEncoder().encode("Overwritten.\n"), { replaces: { version } });
    return true;
  } catch (error) {
    if (hasCode(error, "OBJECT_CHANGED")) return false;
    throw error;
  }
}

function overwrites(store: ObjectStore, key: string, ignored: readonly string[]): ServerError {
  return new ServerError(
    "OBJECT_STORE_REFUSED",
    `${store.location} ignores ${ignored.join(" and ")} and overwrites objects, so that clusters ` +
      "could destroy each other's snapshots: nothing is written there. Use a store, or a version " +
      "of it, that knows conditional writes",
    { details: { location: store.location, key } },
  );
}
