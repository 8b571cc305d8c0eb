import crypto from "node:crypto";
import { syncBuiltinESMExports } from "node:module";
import type { SimRandom } from "../sim-random.ts";

/**
 * Lets keys and nonces follow from a seed while some work lasts. The ids of events follow from
 * encrypted contents, so real ones would change the course of a run. `NodeWorld` has no place for
 * them on purpose: no mistake in wiring can make the keys of a real node predictable.
 */
export async function withSeededKeys<T>(random: SimRandom, work: () => Promise<T>): Promise<T> {
  const { randomBytes } = crypto;
  const use = (source: unknown): void => {
    Object.assign(crypto, { randomBytes: source });
    syncBuiltinESMExports();
  };
  use((count: number) => Buffer.from(random.nextBytes(count)));
  try {
    return await work();
  } finally {
    use(randomBytes);
  }
}
