import { randomBytes } from "node:crypto";
import { expect, test } from "vitest";
import { hideSignedTokens } from "#core/model/index";
import {
  LATEST_BACKED_UP_DOCUMENTS,
  restoresNewestVersion,
} from "#platform/documents/document-table";
import { SecretEncryptor } from "#platform/documents/secret-encryptor";
import type { DocumentStore } from "#platform/documents/versioned-document";
import { Encryption } from "#security/encryption/encryption";
import { createKeyDocument, keyRingOf } from "#security/encryption/key-document";
import { isKeyPrefixAllowed } from "#security/permissions/token-restrictions";
import type { SignedGrant } from "#security/signing/grant";
import { SigningKeys } from "#security/signing/signing-keys";
import {
  SILENT_LOGGER as logger,
  MemoryDocuments,
} from "../../../integration/admin/admin-harness.ts";

const NAME = "access/signing-keys";
const READ: SignedGrant = { kind: "read", scope: "acme", name: "chat/7", expiresAtMs: 1_000 };
const WRITER: SignedGrant = { kind: "writer", scope: "acme", name: "chat/7", writer: "w" };

async function open(
  documents: DocumentStore = new MemoryDocuments(),
  secrets = new SecretEncryptor(),
) {
  const time = { nowMs: 0 };
  const clock = { nowMs: () => time.nowMs, monotonicMs: () => time.nowMs };
  const random = { nextBelow: () => 0, nextBytes: (count: number) => randomBytes(count) };
  const keys = await SigningKeys.open({ documents, secrets, clock, random, logger });
  await keys.create();
  const sign = (grant: SignedGrant) => keys.sign(grant) ?? "";
  return { keys, time, sign, verify: async (token: string) => keys.verify(token) };
}

/** A node that hears of no change by itself. */
function unwatched(documents: MemoryDocuments) {
  const link = { reads: 0, before: async () => {} };
  const store: DocumentStore = {
    put: (...all) => documents.put(...all),
    watch: () => () => undefined,
    async getLatest(name) {
      link.reads++;
      const latest = await documents.getLatest(name);
      await link.before();
      return latest;
    },
  };
  return { store, link };
}

test("all nodes of a cluster accept a token, and no other cluster does", async () => {
  const documents = new MemoryDocuments();
  const [first, second, other] = [await open(documents), await open(documents), await open()];

  expect(await second.verify(first.sign(READ))).toEqual(READ);
  await expect(other.verify(first.sign(READ))).rejects.toThrow("is not one of this cluster");
  await expect(other.verify(first.sign(WRITER))).rejects.toThrow("is not one of this cluster");
});

test("a token is refused if any character is changed, missing or added", async () => {
  const { sign, verify } = await open();
  const token = sign(READ);
  await verify(token);
  const altered = [...token].flatMap((character, at) =>
    ["", character === "0" ? "2" : "0", `${character}0`].map(
      (other) => token.slice(0, at) + other + token.slice(at + 1),
    ),
  );

  for (const each of ["", ...altered]) {
    await expect(verify(each)).rejects.toMatchObject({ code: "SIGNED_TOKEN_INVALID" });
  }
});

test("a token ends at its expiry, also if the node has checked it before", async () => {
  const { sign, verify, time } = await open();
  time.nowMs = 999;
  expect(await verify(sign(READ))).toEqual(READ);

  time.nowMs = 1_000;

  await expect(verify(sign(READ))).rejects.toThrow("has expired");
});

test("a rotation revokes the tokens that expire on all nodes, and not those of steps", async () => {
  const documents = new MemoryDocuments();
  const [first, second] = [await open(documents), await open(documents)];
  const [read, writer] = [first.sign(READ), first.sign(WRITER)];
  await second.verify(read);
  let toldCount = 0;
  second.keys.onRotation(() => toldCount++);

  expect(await first.keys.rotate()).toBe(2);

  await expect(second.verify(read)).rejects.toThrow("has been revoked");
  expect([await second.verify(writer), await second.verify(first.sign(READ))]).toEqual([
    WRITER,
    READ,
  ]);
  expect(toldCount).toBe(1);
});

test("a node that lacks the newest key reads it, even behind a read from before", async () => {
  const documents = new MemoryDocuments();
  const { store, link } = unwatched(documents);
  const [first, late] = [await open(documents), await open(store)];
  const gate = Promise.withResolvers<void>();
  Object.assign(link, { reads: 0, before: () => gate.promise });
  const unknown = late.verify(first.sign(READ).replace(".1.", ".9.")).catch(() => "refused");
  await first.keys.rotate();

  const checks = Array.from({ length: 20 }, () => late.verify(first.sign(READ)));
  gate.resolve();

  expect(await Promise.all([unknown, ...checks])).toEqual(["refused", ...checks.map(() => READ)]);
  expect(link.reads).toBe(2);
});

test("a node that cannot read the newest key says so, and calls no token invalid", async () => {
  const documents = new MemoryDocuments();
  const { store, link } = unwatched(documents);
  const [first, late] = [await open(documents), await open(store)];
  await first.keys.rotate();
  link.before = () => Promise.reject(new Error("no leader"));

  await expect(late.verify(first.sign(READ))).rejects.toMatchObject({ code: "KEYS_UNKNOWN" });
});

test("a cluster that begins to encrypt encrypts both keys, and its tokens stay", async () => {
  const documents = new MemoryDocuments();
  const stored = async () => `${Buffer.from((await documents.get(NAME))?.contents ?? [])}`;
  const token = (await open(documents)).sign(READ);
  const { shared, steps } = JSON.parse(await stored()).keys;
  const { secrets: cipher } = new Encryption(keyRingOf(createKeyDocument("master", 0)), true);
  const secrets = new SecretEncryptor({ cipher: () => cipher, format: () => 5 });
  const node = await open(documents, secrets);

  await secrets.renew();

  expect(await stored()).not.toMatch(new RegExp(`${shared}|${steps}`));
  expect(await (await open(documents, secrets)).verify(token)).toEqual(READ);
  await node.keys.rotate();
  const encrypted = { encrypted: expect.any(String) };
  expect(JSON.parse(await stored()).keys).toMatchObject({ shared: encrypted, steps: encrypted });
});

test("backups follow the keys, and a restore takes the newest", () => {
  expect([LATEST_BACKED_UP_DOCUMENTS.includes(NAME), restoresNewestVersion(NAME)]).toEqual([
    true,
    true,
  ]);
});

test("tokens are hidden in a text, also in part or with escaped punctuation", async () => {
  const token = (await open()).sign(READ);
  const escaped = token.replaceAll(".", "%2E").replaceAll("_", "%5f").replaceAll("-", "%2D");
  const text = `"/a/${token}/b?token=${token.slice(0, -3)}&c=${escaped}" is signed`;

  expect(hideSignedTokens(text)).toBe(
    '"/a/stet_signed.***/b?token=stet_signed.***&c=stet_signed.***" is signed',
  );
});

test.each([
  [{ keys: ["chat/*"] }, "chat/", true],
  [{ keys: ["chat/*"] }, "chat", false],
  [{ keys: ["chat/7"] }, "chat/7", false],
  [{ keys: ["*-own"] }, "a-own", false],
  [{ keys: ["*-own*"] }, "a-own", true],
  [{ scopes: ["acme"] }, "", true],
  [{ scopes: ["other"] }, "", false],
  [{ anyOf: [{ keys: ["a"] }, { scopes: ["other"] }] }, "a", false],
])("the limits %j have all names that begin with %j: %s", (limits, key, isWithin) => {
  expect(isKeyPrefixAllowed(limits, { service: "stet.streams", scope: "acme", key })).toBe(
    isWithin,
  );
});
