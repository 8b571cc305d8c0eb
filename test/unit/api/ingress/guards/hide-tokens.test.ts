import { expect, test } from "vitest";
import {
  failureWithoutTokens,
  hideSignedTokensInBytes,
  hideTokens,
} from "#api/ingress/guards/hide-tokens";
import { failureOf } from "#core/model/index";
import {
  clientOf,
  failureWith,
  HIDDEN,
  handlers,
  ID,
  PRIVATE,
  PUBLIC,
  requestOf,
  SIGNED,
  successWith,
} from "./support.ts";

const QUERY = { invocationId: ID, known: undefined };

test.each([
  ["append-invocation", "an unnamed", SIGNED, undefined],
  ["attach-invocation", "a public", SIGNED, PUBLIC],
  ["attach-invocation", "a private", HIDDEN, PRIVATE],
  ["attach-invocation", "a removed", HIDDEN, { ...PUBLIC, service: "Gone" }],
  ["attach-invocation", "an unnamed", HIDDEN, undefined],
  ["peek-promise", "a public", HIDDEN, PUBLIC],
])("%s at %s handler shows %s", async (kind, _, text, target) => {
  const reply = { kind: "result", target, result: successWith(`é ${SIGNED}`) };
  const client = hideTokens(clientOf(reply), handlers);

  const expected = { ...reply, result: successWith(`é ${text}`) };
  expect(await client.request(ID, requestOf(kind))).toEqual(expected);
  expect(await client.requestByPartitionKey(0n, requestOf(kind))).toEqual(expected);
});

const failed = (text: string) => ({
  failure: failureWith(text),
  result: { kind: "failure", failure: failureWith(text) },
});

test.each([
  ["a public result", PUBLIC, { result: successWith(SIGNED) }, { result: successWith(SIGNED) }],
  ["a private result", PRIVATE, { result: successWith(SIGNED) }, { result: successWith(HIDDEN) }],
  ["an error", PUBLIC, failed(SIGNED), failed(HIDDEN)],
  ["no outcome", PUBLIC, {}, {}],
])("progress with %s shows only the tokens for its caller", async (_, target, found, shown) => {
  const client = hideTokens(clientOf({}, { target, ...found }), handlers);

  expect(await client.progress(QUERY)).toEqual({ target, ...shown });
});

test("what has no token passes as it is", async () => {
  const client = hideTokens(clientOf({ kind: "done" }), handlers);
  const bytes = Buffer.from(`plain ${SIGNED}`).subarray(0, 5);

  expect(await client.request(ID, requestOf("append-signal"))).toEqual({ kind: "done" });
  expect(await client.progress(QUERY)).toBeUndefined();
  expect(hideSignedTokensInBytes(bytes)).toBe(bytes);
});

test("an error without metadata or a stack trace gets none", () => {
  expect(failureWithoutTokens(failureOf(500, SIGNED))).toEqual({ code: 500, message: HIDDEN });
});
