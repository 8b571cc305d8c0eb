import { expect, test } from "vitest";
import { jsonWithSecretsRevealed, Secret } from "#base/secret";
import { DEFAULT_DELIVERY_SETTINGS, rotateSecrets } from "#connectors/events/events-document";
import { toOutgoingEvent } from "#connectors/events/outgoing-event";
import { nextRetryDelayMs } from "#connectors/events/retry";
import { END_NOTICE_HEADER } from "#core/model/index";

const NO_JITTER = { nextBelow: () => 0, nextBytes: (count: number) => new Uint8Array(count) };
const DAY_MS = 86_400_000;
const IDENTITY = { id: "id", key: "key" };

test.each([
  ["doubles", {}, { retryCount: 3, ageMs: 0 }, 8_000],
  ["stops growing", {}, { retryCount: 5_000, ageMs: 0 }, 600_000],
  ["is what the receiver asks for", { retryAfterMs: 7e6 }, { retryCount: 0, ageMs: 0 }, 7e6],
  ["is no shorter on request", { retryAfterMs: 0 }, { retryCount: 1, ageMs: 0 }, 2_000],
  ["ends with the retries", { retryAfterMs: 1e9 }, { retryCount: 0, ageMs: DAY_MS - 5e3 }, 5e3],
  ["is short for an old event", {}, { retryCount: 1, ageMs: DAY_MS }, 1_000],
  ["is none after its third attempt", {}, { retryCount: 2, ageMs: DAY_MS }, undefined],
  ["is none if no retry can help", { isFinal: true }, { retryCount: 0, ageMs: 0 }, undefined],
])("the delay %s", (_name, more, progress, delayMs) => {
  const refusal = { code: 500, message: "", ...more };

  expect(nextRetryDelayMs(refusal, progress, DEFAULT_DELIVERY_SETTINGS, NO_JITTER)).toBe(delayMs);
});

test.each([
  ["12345678901234567890", '"result":12345678901234567890}}'],
  ["", '"result":null}}'],
  ['1,"type":"x"', '"result_base64":"MSwidHlwZSI6Ingi"}}'],
])("the result %j of a rule ends the event as %s", (result, end) => {
  const headers = [[END_NOTICE_HEADER, '{"rule":"r","endedAtMs":0}']] as const;

  const { body } = toOutgoingEvent(IDENTITY, { headers, payload: Buffer.from(result) });

  const start = '{"type":"invocation.completed","timestamp":"1970-01-01T00:00:00.000Z"';
  expect(Buffer.from(body).toString()).toBe(`${start},"data":{"rule":"r",${end}`);
});

test("a handler sets headers, except those of the node and malformed ones", () => {
  const given = {
    "Content-Type": "text/plain",
    "X-Tenant": "a",
    Host: "b",
    "webhook-id": "c",
    x: "\n",
  };

  const { headers } = toOutgoingEvent(IDENTITY, {
    headers: Object.entries(given),
    payload: Buffer.of(),
  });

  expect(Object.fromEntries(headers)).toEqual({ "content-type": "text/plain", "x-tenant": "a" });
});

test("a rotation drops expired secrets, and never prolongs one", () => {
  const [a, b, c, d] = [new Secret("a"), new Secret("b"), new Secret("c"), new Secret("d")];
  const secrets = [{ text: c }, { text: b, expiresAtMs: 150 }, { text: a, expiresAtMs: 100 }];

  expect(
    JSON.parse(jsonWithSecretsRevealed(rotateSecrets(secrets, d, { nowMs: 100, overlapMs: 100 }))),
  ).toEqual([{ text: "d" }, { text: "c", expiresAtMs: 200 }, { text: "b", expiresAtMs: 150 }]);
});
