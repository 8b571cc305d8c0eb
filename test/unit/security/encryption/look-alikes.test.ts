// What users choose is never decrypted, however much it looks like what Stet has encrypted.
import { describe, expect, test } from "vitest";
import {
  COMMAND_TYPES,
  ENCRYPTED_KINDS,
  encodeInput,
  failureOf,
  type Header,
  type ScheduleDefinition,
  type ScheduleStatus,
  scheduledCallOf,
  shortenText,
} from "#core/model/index";
import { Encryption } from "#security/encryption/encryption";
import { activateKeys, createKeyDocument, keyRingOf } from "#security/encryption/key-document";

const book = createKeyDocument("master", 0);
const encryption = new Encryption(keyRingOf(activateKeys(book, true)), true);
const { decryptor } = encryption;
const STOLEN = encryption.for(undefined).text("password");
const NOTHING = new Uint8Array();

function openInput(headers: readonly Header[], payload: Uint8Array, by = decryptor): Buffer {
  const entry = { type: COMMAND_TYPES.input, body: encodeInput(headers, payload), appendedAtMs: 1 };
  return Buffer.from(by.entry(entry).body);
}

function openReason(reason: string): string | undefined {
  const definition = { call: { headers: [], payload: NOTHING } };
  const status = { definition, results: [{ reason }] } as unknown as ScheduleStatus;
  return decryptor.schedule(status).results[0]?.reason;
}

test.each([`{"key":"${STOLEN}"}`, `${STOLEN} `, `a ${STOLEN}`, `[500] ${STOLEN}`, `${STOLEN}\n`])(
  "a text that only contains an encrypted one stays as it is (%#)",
  (text) => {
    expect(decryptor.header(["stet-end", text])).toEqual(["stet-end", text]);
    expect(decryptor.failure(failureOf(409, text)).message).toBe(text);
  },
);

test("the name of a schedule stays as it is, and decrypts only where a handler has passed it on", () => {
  const call = { headers: [], payload: NOTHING };
  const definition = { name: STOLEN, call } as unknown as ScheduleDefinition;
  const { headers } = scheduledCallOf(definition, { target: {} } as never, {
    dueMs: 0,
    cause: "time",
  });
  const passedOn = headers.map((header) => encryption.for("a").header(header));

  const expected = Buffer.from(encodeInput(headers, NOTHING));
  expect(openInput(headers, NOTHING)).toEqual(expected);
  expect(openInput(passedOn, NOTHING)).toEqual(expected);
});

test("of the reasons of a schedule, only the error of a call is decrypted", () => {
  const long = shortenText(`[500] ${encryption.for("a").text("x".repeat(500))}`, 500);
  const named = `there is no handler ${STOLEN}/${STOLEN}`;

  expect([`[500] ${STOLEN}`, long, named].map(openReason)).toEqual([
    "[500] password",
    "(encrypted, and too long)",
    named,
  ]);
});

test("a secret decrypts only as a secret of its own document", () => {
  const { secrets } = encryption;
  const encrypted = secrets.encrypt("kafka", "password");
  const bytes = Buffer.from(encrypted, "base64url");
  const asValue = Buffer.from(bytes).fill(ENCRYPTED_KINDS.value, 5, 6);

  expect(secrets.decrypt("kafka", encrypted)).toBe("password");
  for (const misuse of [
    () => secrets.decrypt("events", encrypted),
    () => secrets.decrypt("kafka", STOLEN.slice("sealed:".length)),
    () => decryptor.value(bytes),
    () => decryptor.value(asValue),
    () => decryptor.value(encryption.for("a").input([], NOTHING)),
  ]) {
    expect(misuse).toThrow("Encrypted data is damaged");
  }
  const ofScope = encryption.for("a").text("payload");
  expect([STOLEN, ofScope].map(secrets.decryptText)).toEqual(["password", ofScope]);
});

test("counting a nonce up does not give what the node has encrypted next", () => {
  const own = Buffer.from(encryption.for("a").value(Buffer.from("mine")));
  encryption.for("b").value(Buffer.from("your"));

  own.writeUInt32BE(own.readUInt32BE(24) + 1, 24);

  expect(() => decryptor.value(own)).toThrow("Encrypted data is damaged");
});

describe.each([
  ["has no keys yet", new Encryption(undefined, false)],
  ["does not use its keys yet", new Encryption(keyRingOf(book), false)],
  [
    "has its keys put to use by a node of an earlier release",
    new Encryption(keyRingOf({ ...book, isActive: true }), true),
  ],
  ["has begun to encrypt later", new Encryption(keyRingOf(activateKeys(book, false)), true)],
])("a cluster that %s", (_, later) => {
  test.each([...Object.values(ENCRYPTED_KINDS), 0])(
    "keeps bytes with the mark and kind %i",
    (kind) => {
      const marked = Buffer.concat([Buffer.from("\xf5SEAL", "latin1"), Buffer.alloc(60, kind)]);
      const text = `sealed:${marked.toString("base64url")}`;

      expect(later.decryptor.value(marked)).toBe(marked);
      expect([later.decryptor.text(text), later.secrets.decryptText(text)]).toEqual([text, text]);
      expect(openInput([["a", text]], marked, later.decryptor)).toEqual(
        Buffer.from(encodeInput([["a", text]], marked)),
      );
    },
  );
});

test("a cluster that has begun to encrypt later still notices damage to what it has encrypted", () => {
  const later = new Encryption(keyRingOf(activateKeys(book, false)), true);
  later.requireKey("a");

  for (const scope of ["a", undefined]) {
    const changed = Buffer.from(encryption.for(scope).value(Buffer.from("payload"))).fill(
      0,
      28,
      35,
    );
    expect(() => later.decryptor.value(changed)).toThrow("Encrypted data is damaged");
  }
});
