// The library uses private parts of the SDK, so it names a version that the tests run.
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import * as stet from "#libraries/handlers/index";
import { SDK_VERSION } from "#libraries/handlers/sdk-internals";

const SDK = "@restatedev/restate-sdk";
const read = (path: string) =>
  JSON.parse(readFileSync(new URL(`../../../../${path}`, import.meta.url), "utf8"));

const contextWith = (headers: Record<string, string>) =>
  ({
    request: () => ({ headers: new Map(Object.entries(headers)) }),
    abortAttempt() {},
    coreVm: {},
  }) as never;

test("the package takes later versions, and recommends the one that is installed here", () => {
  const declared = read("deploy/packages/library/manifest.json").peerDependencies[SDK];
  const installed = read(`node_modules/${SDK}/package.json`).version;

  expect([declared, installed]).toEqual(["^1.17.1", SDK_VERSION]);
});

test("a context of another shape is refused, with the version to install", () => {
  expect(() => stet.extend(contextWith({}))).toThrow(
    `it has no coreVm.do_progress. Install version ${SDK_VERSION}`,
  );
});

test("a mocked context runs a handler, its steps and its blocks", async () => {
  const state = new Map<string, unknown>();
  const context = {
    request: () => ({ scope: "acme", attemptCompletedSignal: new AbortController().signal }),
    set: (name: string, value: unknown) => void state.set(name, value),
    run: (_: string, action: () => Promise<unknown>) => action(),
  };
  const cart = stet.object({
    name: "Cart",
    handlers: {
      add: (context, item: string) =>
        context.stoppable(async (inner) => {
          inner.set(inner.tenant, await inner.step("price", () => [item, 3]));
        }),
    },
  });

  await (cart as never as { object: Record<"add", CallableFunction> }).object.add(context, "tea");

  expect(state).toEqual(new Map([["acme", ["tea", 3]]]));
  expect(stet.extend(context as never as stet.Context).tenant).toBe("acme");
});

test("a journal in an unknown order is refused", () => {
  expect(() => stet.extend(contextWith({ "stet-library-order": "4" }))).toThrow(
    "needs a newer stet-library: its journal has the order 4",
  );
});
