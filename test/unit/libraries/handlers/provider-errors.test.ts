import { RetryableError, TerminalError } from "@restatedev/restate-sdk";
import { expect, test, vi } from "vitest";
import { backingOff } from "#libraries/handlers/provider-errors";

function thrownBy(error: unknown): Promise<unknown> {
  return backingOff(() => Promise.reject(error))(undefined).catch((thrown: unknown) => thrown);
}

test.each([
  ["seconds", { status: 429, headers: new Headers({ "retry-after": "20" }) }, 20_000],
  ["a fraction", { status: 429, headers: { "retry-after": "0.25" } }, 250],
  ["milliseconds", { status: 429, headers: { "retry-after": "1", "retry-after-ms": "80" } }, 80],
  ["a date", { status: 429, headers: { "retry-after": "Fri, 01 Jan 2027 00:00:09 GMT" } }, 9_000],
  [
    "the last retry",
    { lastError: { statusCode: 429, responseHeaders: { "Retry-After": "2" } } },
    2e3,
  ],
  ["a cause", new Error("no answer", { cause: { status: 429 } }), undefined],
  ["no number", { status: 429, headers: { "retry-after": "soon" } }, undefined],
  ["the past", { status: 429, headers: { "retry-after": "-5" } }, undefined],
  ["headers that are none", { status: 429, headers: { "a b": "\n\0" } }, undefined],
])("a 429 backs off: %s", async (_, error, ms) => {
  using _now = vi.spyOn(Date, "now").mockReturnValue(Date.UTC(2027, 0, 1));

  const thrown = (await thrownBy(error)) as RetryableError;

  expect(thrown).toBeInstanceOf(RetryableError);
  expect(thrown.retryAfter).toBe(ms);
  const delay = ms === undefined ? "" : ` retry-after-ms=${ms}`;
  expect(thrown.message).toContain(`PROVIDER_BUSY: the provider has answered 429${delay} (`);
});

const circular: { cause?: unknown } = {};
circular.cause = circular;

test.each([
  new Error("order 429 not found"),
  { status: 500 },
  Object.assign(new TerminalError("give up"), { status: 429 }),
  circular,
  null,
])("other errors pass unchanged: %#", async (error) => {
  expect(await thrownBy(error)).toBe(error);
});
