// Encrypted contents keep the size that limits count, and still shrink in the log and the store.
import { expect, test } from "vitest";
import { compress } from "#compression";
import { ENCRYPTED_KINDS } from "#core/model/index";
import { jsonBytes } from "#fixtures/real-work/records";
import { removePadding } from "#security/encryption/compressed-contents";
import { Encryptor } from "#security/encryption/encryptor";
import { activateKeys, createKeyDocument, keyRingOf } from "#security/encryption/key-document";

const keys = keyRingOf(activateKeys(createKeyDocument("master", 0), true));
const upgraded = new Encryptor(keys, true, () => true);
const other = new Encryptor(keys, true, () => false);
const TEXT = jsonBytes(1, 100_000);

test.each([
  ["a value", ENCRYPTED_KINDS.value, TEXT],
  ["an input", ENCRYPTED_KINDS.input, TEXT],
  ["a value that shrinks to a few bytes", ENCRYPTED_KINDS.value, Buffer.alloc(100_000, "role")],
])("%s is compressed once the format allows it", (_, kind, plain) => {
  const [before, after] = [other.encrypt("a", plain, kind), upgraded.encrypt("a", plain, kind)];

  expect(after.length).toBe(before.length);
  expect(compress(before)).toBeUndefined();
  expect(compress(after)?.length).toBeLessThan(plain.length / 2);
  expect(Buffer.from(after).includes("role")).toBe(false);
  for (const node of [upgraded, other]) expect(plain.equals(node.decrypt(after, kind))).toBe(true);
});

test("contents from which ids derive are the same with and without compression", () => {
  const encrypt = (node: Encryptor) => node.encrypt("a", TEXT, ENCRYPTED_KINDS.value, "lineage");

  expect(Buffer.compare(encrypt(upgraded), encrypt(other))).toBe(0);
});

test.each([5, 1_000, -4, -1])("a changed byte at %i is damage", (offset) => {
  const encrypted = Buffer.from(upgraded.encrypt("a", TEXT));
  const changed = encrypted.subarray(offset);
  changed.writeUint8(changed.readUint8() ^ 0x80);

  expect(() => other.decrypt(encrypted)).toThrow(
    expect.objectContaining({ code: "SEALED_DATA_DAMAGED" }),
  );
});

test.each([
  [43, undefined],
  [44, 44],
  [50, 50],
  [51, undefined],
])("54 padded bytes that name the length %i have a value of the length %s", (length, expected) => {
  const padded = Buffer.alloc(60).subarray(6);
  padded.writeUint32BE(length, 50);

  expect(removePadding(padded)?.length).toBe(expected);
});

test("an encryptor that knows no format compresses nothing", () => {
  expect(compress(new Encryptor(keys, true).encrypt("a", TEXT))).toBeUndefined();
});
