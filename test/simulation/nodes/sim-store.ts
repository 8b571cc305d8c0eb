import type { ObjectStore } from "#platform/object-store/object-store";
import { unavailable } from "../../unit/backup/snapshots/memory-store.ts";
import type { SimProcess, SimWorld } from "../sim-world.ts";

/** What goes wrong with an object store; may be changed at any time. */
export interface StoreFaults {
  /** One in so many requests fails, half of them after they have taken effect; 0 for none. */
  failOneIn: number;
  delayMsMax: number;
  delayMsMin?: number;
}

/** A store as a process reaches it: a request may take effect after that process has ended. */
export function remoteStore(
  store: ObjectStore,
  { world, process, faults }: { world: SimWorld; process: SimProcess; faults: StoreFaults },
): ObjectStore {
  const random = world.random.fork();
  const ask = <T>(request: () => Promise<T>): Promise<T> =>
    new Promise((resolve, reject) => {
      const fails = faults.failOneIn > 0 && random.oneIn(faults.failOneIn);
      const refuse = () => process.after(1, () => reject(unavailable()));
      if (fails && random.oneIn(2)) return void refuse();
      world.after(random.between(faults.delayMsMin ?? 0, faults.delayMsMax), () => {
        request().then(
          (answer) => (fails ? refuse() : process.after(1, () => resolve(answer))),
          (error: unknown) => process.after(1, () => reject(error)),
        );
      });
    });
  return {
    location: store.location,
    isSimulated: true,
    put: (key, bytes, options) => ask(() => store.put(key, bytes, options)),
    get: (key, bytesMax) => ask(() => store.get(key, bytesMax)),
    list: (prefix) => ask(() => store.list(prefix)),
    listFolders: (folder) => ask(() => store.listFolders(folder)),
    delete: (key) => ask(() => store.delete(key)),
    close: () => undefined,
  };
}
