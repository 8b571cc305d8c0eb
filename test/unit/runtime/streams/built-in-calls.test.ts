// What a node makes of a handler's call of `stet.streams`, before anything is written.
import { expect, test, vi } from "vitest";
import { formatAwakeableId } from "#core/model/index";
import type { CallingHandler } from "#core/model/services/calling-handler";
import type { CallRequest } from "#core/service-protocol/index";
import { bytes, remote } from "#fixtures/partition-commands";
import { BOUNDS } from "#fixtures/stream-commands";
import {
  type BuiltInCallParserOptions,
  createBuiltInCallParser,
} from "#runtime/streams/built-in-calls";

type Change = Partial<CallRequest> &
  Partial<BuiltInCallParserOptions> & {
    readonly isSend?: boolean;
    readonly caller?: CallingHandler;
  };

function read(handler: string, parameter: string, change: Change = {}) {
  const calls = createBuiltInCallParser({
    bounds: { ...BOUNDS, bytesMax: 100 },
    appendBytesMax: 32,
    clock: { nowMs: () => 0, monotonicMs: () => 0 },
    onOutsideScope: () => {},
    format: () => 6,
    publicUrl: () => undefined,
    signingKeys: () => ({ sign: ({ kind }) => kind }),
    ...change,
  });
  const plain = { headers: [], idempotencyKey: undefined, limitKey: undefined, scope: undefined };
  const request = { service: "stet.streams", key: "chat", handler, parameter: bytes(parameter) };
  return calls(
    { ...request, ...plain, ...change },
    { isSend: change.isSend === true, calleeId: remote("call"), caller: change.caller },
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
  ["read", '{"wait":false}', { kind: "read", isImmediate: true }],
  ["read", '{"wait":true}', { kind: "read", isImmediate: undefined }],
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
  ["read", '{"wait":"hush"}', "true or false"],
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

test("a read that does not wait needs format 6, since older nodes would let it wait", () => {
  const answer = read("read", '{"wait":false}', { format: () => 5 });

  expect(answer).toEqual({ notYet: expect.stringContaining("finish-upgrade") });
});

const RULES = {
  none: undefined,
  required: { inherits: false, isRequired: true, isConfined: false },
  confined: { inherits: true, isRequired: true, isConfined: true },
};

function callerIn(scope: string | undefined, rule: keyof typeof RULES): CallingHandler {
  return { target: { service: "Writer", handler: "write", scope }, scopeRule: RULES[rule] };
}

test.each<[keyof typeof RULES, string | undefined, string, string | undefined, string]>([
  ["confined", "acme", "ada", "acme", "ada"],
  ["confined", "acme", "@acme/ada", "acme", "ada"],
  ["confined", "acme", "@beta/ada", "acme", "@beta/ada"],
  ["confined", "acme", "@acme/@beta/ada", "acme", "@beta/ada"],
  ["confined", "acme", "@acme2/ada", "acme", "@acme2/ada"],
  ["confined", "acme", "@acme", "acme", "@acme"],
  ["confined", "acme", "@/ada", "acme", "@/ada"],
  ["confined", "acme", "%40beta/ada", "acme", "%40beta/ada"],
  ["confined", undefined, "ada", undefined, "ada"],
  ["required", "acme", "ada", "acme", "ada"],
  ["required", "acme", "@beta/ada", "beta", "ada"],
  ["none", "acme", "ada", undefined, "ada"],
  ["none", "acme", "@acme/ada", "acme", "ada"],
  ["none", undefined, "@beta/ada", "beta", "ada"],
])("with the rule %s in %s, %s is in %s and named %s", (rule, own, key, scope, name) => {
  const reports: unknown[] = [];
  const onOutsideScope = (service: string) => void reports.push(service);
  const signingKeys = () => ({ sign: (grant: object) => JSON.stringify(grant) });

  const shared = read("share", "", {
    key,
    caller: callerIn(own, rule),
    onOutsideScope,
    signingKeys,
  });

  const { address, answer } = shared as { address: object; answer: Uint8Array };
  const grant = JSON.parse(JSON.parse(Buffer.from(answer).toString()).token);
  const isOutside = own !== undefined && own !== scope;
  expect([address, grant.scope, grant.name]).toEqual([{ scope, name }, scope, name]);
  expect(reports).toEqual(isOutside ? ["Writer"] : []);
});

test.each<[string, Change]>([
  ["is confined", { scope: "hush", caller: callerIn("acme", "confined") }],
  ["is confined", { scope: "hush", caller: callerIn(undefined, "confined") }],
  ['".."', { key: "../@hush/a", caller: callerIn("acme", "confined") }],
  ["is missing", { key: "@acme/", caller: callerIn("acme", "confined") }],
  ['cannot begin with "@"', { key: "@hush/a", caller: callerIn(undefined, "confined") }],
  ["finish-upgrade", { key: "@acme/@hush/a", format: () => 5 }],
])("a key or scope is refused, and not quoted: %s (%#)", (words, change) => {
  const { problem } = read("append", "1", change) as { problem: string };

  expect(problem).toContain(words);
  expect(problem).not.toContain("hush");
});

const LINK = { service: "stet.links", key: "" };
const ofAwakeable = (more: object) =>
  JSON.stringify({ awakeable: formatAwakeableId(remote("a"), 17), ...more });

test.each([
  ["resolve", 7, ofAwakeable({}), { invocationId: remote("a"), signal: 17 }],
  ["resolve", 6, ofAwakeable({}), undefined],
  ["result", 7, JSON.stringify({ invocation: remote("a") }), undefined],
])(
  "a link to %s in format %i names only a wait that it guards",
  (action, format, parameter, link) => {
    expect(read(action, parameter, { ...LINK, format: () => format })).toEqual({
      kind: "answered",
      result: expect.objectContaining({ kind: "success" }),
      link,
    });
  },
);

test.each([
  ["resolve", "value", 512, "result"],
  ["resolve", "value", 513, "problem"],
  ["reject", "reason", 513, "problem"],
  ["resolve", "title", 9_000, "result"],
  ["resolve", "title", 2 ** 20, "problem"],
])("a link to %s with a %s of %i bytes gives a %s", (action, name, size, kind) => {
  const text = "x".repeat(name === "value" ? size - 2 : size);

  expect(read(action, ofAwakeable({ [name]: text }), LINK)).toHaveProperty(kind);
});

test("a long title of a link is shortened", () => {
  const sign = vi.fn((_grant: object) => "token");

  read("resolve", ofAwakeable({ title: "x".repeat(201) }), {
    ...LINK,
    signingKeys: () => ({ sign }),
  });

  expect(JSON.stringify(sign.mock.lastCall)).toMatch(/"x{197}…"/);
});

test.each([
  ["a backend's call", undefined, false, undefined],
  ["a tenant's call", "acme", false, "acme"],
  ["a tenant's call", "acme", true, undefined],
])("a link of %s (%s) to a workflow, shared: %s, has the scope %s", (_, tenant, shared, scope) => {
  const sign = vi.fn((_grant: object) => "token");

  read("result", JSON.stringify({ workflow: "Order", key: "7" }), {
    ...LINK,
    caller: { target: { service: "Writer", handler: "write", scope: "acme" }, tenant },
    isShared: () => shared,
    // Later formats shorten the target to an id.
    format: () => 5,
    signingKeys: () => ({ sign }),
  });

  const grant = sign.mock.lastCall?.[0] as { target: { workflow: string; scope?: string } };
  expect([grant.target.workflow, grant.target.scope]).toEqual(["Order", scope]);
});
