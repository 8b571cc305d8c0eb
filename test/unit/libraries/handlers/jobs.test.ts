// `test/integration/jobs` runs these options against servers.
import { expect, test } from "vitest";
import { withCauses } from "#libraries/handlers/causes";
import * as stet from "#libraries/handlers/index";

const job = async () => undefined;
const onFailure = job;
const KILLS = { options: { retryPolicy: { onMaxAttempts: "kill" } } };

function define(service: object, handler: object = {}, others: object = {}) {
  const handlers = { ...others, job: stet.handler(handler as never, job) };
  return stet.service({ ...service, name: "Jobs", handlers } as never);
}

test.each<[object, string]>([
  [{ retry: 3 }, "as in { maxAttempts: 3 }"],
  [{ retry: { maxAttempts: 0 } }, "a whole number from 1"],
  [{ retry: { maxAttempts: 1.5 } }, "a whole number from 1"],
  [{ retry: { maxAttempts: 3, delay: 5 } }, 'retry has no option "delay"'],
  [{ retry: { maxAttempts: 3, initialInterval: 5 } }, "initialInterval must be a duration"],
  [{ retry: { maxAttempts: 3, maxInterval: { weeks: 1 } } }, "maxInterval must be a duration"],
  [{ onError: "report" }, "onError must be a function"],
  [{ aroundStep: [] }, "aroundStep must be a function"],
  [{ onFailure: "mark" }, "onFailure"],
])("a service and a handler refuse %j", (options, message) => {
  expect(() => define(options)).toThrow(message);
  expect(() => define({}, options)).toThrow(message);
});

test.each<[object, object, object, string]>([
  [KILLS, {}, {}, "needs retry in place of"],
  [{}, KILLS, {}, "needs retry in place of"],
  [{ singleton: "join" }, {}, {}, "singleton has to move"],
  [{ debounce: { quiet: { seconds: 1 } } }, {}, {}, "debounce has to move"],
  [{ batch: { max: 2 } }, {}, {}, "batch has to move"],
  [{}, {}, { job_onFailure: job }, "the name job_onFailure"],
])("only onFailure is refused beside %j, %j and %o", (service, handler, others, message) => {
  expect(() => define(service, handler, others)).not.toThrow();
  expect(() => define(service, { ...handler, onFailure }, others)).toThrow(message);
});

const chain = (...[text, ...rest]: string[]): Error | undefined =>
  text === undefined ? undefined : new Error(text, { cause: chain(...rest) });
const circular = new Error("again");
circular.cause = circular;

test.each<[string, unknown, string[]]>([
  ["no cause", undefined, []],
  ["a text", "refused", ["refused"]],
  ["an object without a message", { password: "secret" }, []],
  ["a cause that it quotes", chain("failed", "why"), ["Error: why"]],
  ["several addresses", new AggregateError([new Error("::1")]), ["Error: ::1"]],
  ["a circle", circular, ["Error: again"]],
  ["a long chain", chain(..."123456"), [..."12345"].map((text) => `Error: ${text}`)],
  ["a long text", "x".repeat(1_001), ["x".repeat(1_000)]],
])("an error with %s names each cause once", (_, cause, lines) => {
  const error = withCauses(withCauses(new Error("fetch failed", { cause })));

  expect(error.message.split("\nCaused by: ")).toEqual(["fetch failed", ...lines]);
  expect(error.stack?.split("\nCaused by: ")).toHaveLength(lines.length + 1);
});

test("a frozen error stays as it is", () => {
  expect(withCauses(Object.freeze(new Error("a", { cause: "b" }))).message).toBe("a");
});

test("a thrown body without a stack gets none, which would show in its message", () => {
  expect(JSON.stringify(withCauses({ status: 500 }))).toBe('{"status":500}');
});

test("a stack that is no text is emptied", () => {
  expect(withCauses({ stack: ["at a"] })).toEqual({ stack: "" });
});
