import { expect, test } from "vitest";
import { TokenRegistry } from "#security/auth/token-registry";
import { MemoryDocuments, SILENT_LOGGER } from "../../../integration/admin/admin-harness.ts";
import { FAKE_CLOCK, NOW_MS } from "../../api/ingress/support.ts";

async function open(expiresAtMs: number) {
  const tokens = await TokenRegistry.open({
    documents: new MemoryDocuments(),
    clock: FAKE_CLOCK,
    logger: SILENT_LOGGER,
  });
  await tokens.add({ name: "root", roles: ["admin"], hash: "a" });
  await tokens.add({ name: "shop", roles: ["caller"], hash: "0123456789abcdef01", expiresAtMs });
  return tokens;
}

test("a fingerprint finds its token until that is revoked", async () => {
  const tokens = await open(NOW_MS + 1);
  expect(tokens.findByFingerprint("0123456789abcdef")?.name).toBe("shop");

  await tokens.remove("shop", false);

  expect(tokens.findByFingerprint("0123456789abcdef")).toBeUndefined();
});

test.each([
  [0, ["root", "new"]],
  [1, ["root", "shop", "new"]],
])("a new token beside one with %i ms left leaves %j", async (leftMs, names) => {
  const tokens = await open(NOW_MS + leftMs);

  await tokens.add({ name: "new", roles: ["caller"], hash: "b" });

  expect(tokens.list().map(({ name }) => name)).toEqual(names);
});
