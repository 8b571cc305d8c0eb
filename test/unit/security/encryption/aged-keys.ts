/** Fills a key document quickly. All added scopes have names of the greatest length. */
import {
  completeDestructionReceipt,
  destroyKey,
  type KeyDocument,
} from "#security/encryption/key-document";

export const OWNER = { clusterName: "production", clusterFingerprint: 2n ** 64n - 1n };

const nameOf = (prefix: string, index: number) => `${prefix}-${index}`.padEnd(36, "_");

/** Adds copies of a real receipt until there are `count`. The tree stays as it is. */
export function withReceipts(document: KeyDocument, count: number): KeyDocument {
  const first = nameOf("left", 0);
  const done = completeDestructionReceipt(destroyKey(document, first, OWNER, 0), first, []);
  const { receipt = "", signature = "" } = done.destroyed.at(-1) ?? {};
  const added = Array.from({ length: count - document.destroyed.length }, (_, index) => {
    const scope = nameOf("left", index);
    return { scope, receipt: receipt.replace(first, scope), signature };
  });
  return { ...document, destroyed: [...document.destroyed, ...added] };
}

export function withRotations(document: KeyDocument, count: number, times = 1): KeyDocument {
  const entries = Array.from({ length: count }, (_, index) => [nameOf("stays", index), times]);
  return { ...document, rotations: Object.fromEntries(entries) };
}
