import type { Taken } from "../../failover/deployment.ts";

/**
 * Asks the objects `Sequence/k0`, … whether they have taken their records once and in order;
 * record `n` belongs to key `n % keys`. Returns what is wrong, in words.
 */
export async function findWrongSequences(
  ingress: string,
  { keys, records }: { readonly keys: number; readonly records: number },
): Promise<string[]> {
  const wrong: string[] = [];
  for (let key = 0; key < keys; key += 1) {
    const response = await fetch(`http://${ingress}/Sequence/k${key}/report`, { method: "POST" });
    const { count, disorder } = (await response.json()) as Taken;
    const expected = Math.ceil((records - key) / keys);
    if (count === expected && disorder.length === 0) continue;
    const order = disorder.length === 0 ? "" : `, out of order: ${disorder.slice(0, 5).join(", ")}`;
    wrong.push(`k${key} has taken ${count} of ${expected} records${order}`);
  }
  return wrong;
}
