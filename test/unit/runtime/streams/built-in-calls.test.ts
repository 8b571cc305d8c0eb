// What a node makes of a handler's call of `stet.streams`, before anything is written.
import { expect, test } from "vitest";
import type { CallRequest } from "#core/service-protocol/index";
import { bytes, remote } from "#fixtures/partition-commands";
import { BOUNDS } from "#fixtures/stream-commands";
import { type BuiltInCallsOptions, builtInCalls } from "#runtime/streams/built-in-calls";

type Change = Partial<CallRequest> & Partial<BuiltInCallsOptions> & { readonly isSend?: boolean };

function read(handler: string, parameter: string, change: Change = {}) {
  const calls = builtInCalls({
    bounds: { ...BOUNDS, bytesMax: 100 },
    appendBytesMax: 32,
    clock: { nowMs: () => 0, monotonicMs: () => 0 },
    format: () => 5,
    signingKeys: () => ({ sign: ({ kind }) => kind }),
    ...change,
  });
  const plain = { headers: [], idempotencyKey: undefined, limitKey: undefined, scope: undefined };
  const request = { service: "stet.streams", key: "chat", handler, parameter: bytes(parameter) };
  return calls(
    { ...request, ...plain, ...change },
    { isSend: change.isSend === true, calleeId: remote("call") },
  );
}

test.each<[string, string, object]>([
  [
    "append",
    "[1,\n 12345678901234567890]",
    { messages: { data: bytes("1,12345678901234567890"), count: 2 } },
  ],
  ["append", `"${"x".repeat(30)}"`, { messages: { count: 1 } }],
  ["append", "[]", { kind: "ensure" }],
  ["create", '{"ttl":"2s","max_bytes":50,"expires_at":null}', { ttlMs: 2_000, keptBytes: 50 }],
  ["create", '{"expires_at":"2028-02-29T01:00:00+01:00"}', { expiresAtMs: Date.UTC(2028, 1, 29) }],
  ["open", '{"reset":{"a":1},"keep":true}', { reset: bytes('"a":1'), keeps: true }],
  ["commit", '{"draft":"17","messages":0}', { draft: "17", count: 0 }],
  ["read", "", { kind: "read", from: undefined }],
  ["close", "null", { kind: "close" }],
])("%s takes %s", (handler, parameter, action) => {
  expect(read(handler, parameter)).toMatchObject({ action });
});

test.each<[string, string, string, Change?]>([
  ["constructor", "", "has only the handlers append, create"],
  ["append", "hush", "only valid JSON"],
  ["append", "", "only valid JSON"],
  ["append", `"hush${"x".repeat(27)}"`, "streams.max-append-size"],
  ["append", '[1,{"stet":"reset"}]', "only Stet can append"],
  ["append", "1", "is missing", { key: "" }],
  ["append", "1", '".."', { key: "hush/../a" }],
  ["append", "1", "at most 512 bytes", { key: "ä".repeat(257) }],
  ["append", "1", "another scope", { key: "@hush/a", scope: "acme" }],
  ["append", "1", "no idempotency key", { idempotencyKey: "hush" }],
  ["create", '{"hush":1}', "no other members"],
  ["create", '{"ttl":60}', '"ttl" must be a duration'],
  ["create", '{"ttl":"1h","expires_at":"2030-01-01T00:00:00Z"}', "not both"],
  ["create", '{"expires_at":"2030-01-01T00:00:00"}', '"expires_at" must be a time'],
  ["create", '{"expires_at":"2030-02-29T00:00:00Z"}', '"expires_at" must be a time'],
  ["create", '{"max_bytes":51}', "half of streams.max-stream-size"],
  ["create", '{"close_with_caller":"hush"}', "true or false"],
  ["open", '{"reset":{"drop":1}}', '"reset" must be an object'],
  ["open", '{"reset":["hush"]}', '"reset" must be an object'],
  ["open", `{"reset":{"a":"${"x".repeat(1_019)}"}}`, "at most 1024 bytes"],
  ["open", "{}", "a send gets no answer", { isSend: true }],
  ["commit", '{"draft":17}', "as a text"],
  ["commit", '{"draft":"17","messages":-1}', "whole number"],
  ["read", '{"offset":"hush"}', '"offset" must be'],
  ["share", '{"access":"hush"}', '"read" or "append"'],
  ["close", '{"hush":1}', "takes no parameter"],
])(
  "%s refuses the wrong call %#, says why and quotes nothing",
  (handler, parameter, words, change) => {
    const { problem } = read(handler, parameter, change) as { problem: string };

    expect(problem).toContain(words);
    expect(problem).not.toContain("hush");
  },
);

test.each<[string, Change]>([
  ["finish-upgrade", { format: () => 4 }],
  ["has not made its keys", { signingKeys: () => undefined }],
])("a call is tried again later, and nothing is recorded: %s", (words, change) => {
  expect(read("open", "{}", change)).toEqual({ notYet: expect.stringContaining(words) });
});
