// What users choose is never decrypted, however much it looks like what Stet has encrypted.
import { describe, expect, test } from "vitest";
import {
  COMMAND_TYPES,
  callOf,
  encodeInput,
  failureOf,
  type Header,
  type ScheduleDefinition,
  type ScheduleStatus,
  SEALED_KINDS,
  shortenText,
} from "#core/model/index";
import { activateKeys, createKeyBook, ringOf } from "#security/encryption/key-book";
import { Sealing } from "#security/encryption/sealing";

const book = createKeyBook("master", 0);
const sealing = new Sealing(ringOf(activateKeys(book, true)), true);
const { opener } = sealing;
const STOLEN = sealing.for(undefined).text("password");
const NOTHING = new Uint8Array();

function openInput(headers: readonly Header[], payload: Uint8Array, by = opener): Buffer {
  const entry = { type: COMMAND_TYPES.input, body: encodeInput(headers, payload), appendedAtMs: 1 };
  return Buffer.from(by.entry(entry).body);
}

function openReason(reason: string): string | undefined {
  const definition = { call: { headers: [], payload: NOTHING } };
  const status = { definition, results: [{ reason }] } as unknown as ScheduleStatus;
  return opener.schedule(status).results[0]?.reason;
}

test.each([`{"key":"${STOLEN}"}`, `${STOLEN} `, `a ${STOLEN}`, `[500] ${STOLEN}`, `${STOLEN}\n`])(
  "a text that only contains an encrypted one stays as it is (%#)",
  (text) => {
    expect(opener.header(["stet-end", text])).toEqual(["stet-end", text]);
    expect(opener.failure(failureOf(409, text)).message).toBe(text);
  },
);

test("the name of a schedule stays as it is, and opens only where a handler has passed it on", () => {
  const call = { headers: [], payload: NOTHING };
  const definition = { name: STOLEN, call } as unknown as ScheduleDefinition;
  const { headers } = callOf(definition, { target: {} } as never, { dueMs: 0, cause: "time" });
  const passedOn = headers.map((header) => sealing.for("a").header(header));

  const expected = Buffer.from(encodeInput(headers, NOTHING));
  expect(openInput(headers, NOTHING)).toEqual(expected);
  expect(openInput(passedOn, NOTHING)).toEqual(expected);
});

test("of the reasons of a schedule, only the error of a call is opened", () => {
  const long = shortenText(`[500] ${sealing.for("a").text("x".repeat(500))}`, 500);
  const named = `there is no handler ${STOLEN}/${STOLEN}`;

  expect([`[500] ${STOLEN}`, long, named].map(openReason)).toEqual([
    "[500] password",
    "(encrypted, and too long)",
    named,
  ]);
});

test("a secret opens only as a secret of its own document", () => {
  const { secrets } = sealing;
  const encrypted = secrets.encrypt("kafka", "password");
  const bytes = Buffer.from(encrypted, "base64url");
  const asValue = Buffer.from(bytes).fill(SEALED_KINDS.value, 5, 6);

  expect(secrets.decrypt("kafka", encrypted)).toBe("password");
  for (const misuse of [
    () => secrets.decrypt("events", encrypted),
    () => secrets.decrypt("kafka", STOLEN.slice("sealed:".length)),
    () => opener.value(bytes),
    () => opener.value(asValue),
    () => opener.value(sealing.for("a").input([], NOTHING)),
  ]) {
    expect(misuse).toThrow("Encrypted data is damaged");
  }
  const ofScope = sealing.for("a").text("payload");
  expect([STOLEN, ofScope].map(secrets.decryptText)).toEqual(["password", ofScope]);
});

test("counting a nonce up does not give what the node has encrypted next", () => {
  const own = Buffer.from(sealing.for("a").value(Buffer.from("mine")));
  sealing.for("b").value(Buffer.from("your"));

  own.writeUInt32BE(own.readUInt32BE(24) + 1, 24);

  expect(() => opener.value(own)).toThrow("Encrypted data is damaged");
});

describe.each([
  ["has no keys yet", new Sealing(undefined, false)],
  ["does not use its keys yet", new Sealing(ringOf(book), false)],
  [
    "has its keys put to use by a node of an earlier release",
    new Sealing(ringOf({ ...book, isActive: true }), true),
  ],
  ["has begun to encrypt later", new Sealing(ringOf(activateKeys(book, false)), true)],
])("a cluster that %s", (_, later) => {
  test.each([...Object.values(SEALED_KINDS), 0])(
    "keeps bytes with the mark and kind %i",
    (kind) => {
      const marked = Buffer.concat([Buffer.from("\xf5SEAL", "latin1"), Buffer.alloc(60, kind)]);
      const text = `sealed:${marked.toString("base64url")}`;

      expect(later.opener.value(marked)).toBe(marked);
      expect([later.opener.text(text), later.secrets.decryptText(text)]).toEqual([text, text]);
      expect(openInput([["a", text]], marked, later.opener)).toEqual(
        Buffer.from(encodeInput([["a", text]], marked)),
      );
    },
  );
});

test("a cluster that has begun to encrypt later still notices damage to what it has encrypted", () => {
  const later = new Sealing(ringOf(activateKeys(book, false)), true);
  later.requireKey("a");

  for (const scope of ["a", undefined]) {
    const changed = Buffer.from(sealing.for(scope).value(Buffer.from("payload"))).fill(0, 28, 35);
    expect(() => later.opener.value(changed)).toThrow("Encrypted data is damaged");
  }
});
