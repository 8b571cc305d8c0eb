import { expect, test } from "vitest";
import { sharedLimitMatcher } from "#runtime/calls/shared-limits";
import { findAppBoundProblems, findAppBounds } from "#runtime/schema/app-bound";
import type { ServiceRevision } from "#runtime/schema/latest-services";
import { findLimitScopes } from "#runtime/schema/limit-scopes";
import { constantHandlerLimits } from "#runtime/schema/service-flow";
import { stub } from "../../stub.ts";

const bound = (text: string | undefined) => ({ "stet.app-concurrency": text });
const revisionOf = (id: string, name: string, revision: number, text?: string): ServiceRevision =>
  stub({ deployment: { id }, service: { name, revision, metadata: bound(text) } });

test("each deployment has one bound, with its oldest service's name and its lowest value", () => {
  const bounds = findAppBounds([
    revisionOf("dp_1", "Team", 2, "8"),
    revisionOf("dp_1", "Audit", 1, "3"),
    revisionOf("dp_1", "Mail", 2, "8"),
    revisionOf("dp_1", "Free", 3),
    revisionOf("dp_2", "Shop", 1, "1"),
  ]);

  const mail = { pattern: "app.Mail", concurrency: 3 };
  const shop = { pattern: "app.Shop", concurrency: 1 };
  expect(Object.fromEntries(bounds)).toEqual({ Team: mail, Audit: mail, Mail: mail, Shop: shop });
});

test("a bound does not belong to a tenant of the same name", () => {
  const appBounds = findAppBounds([revisionOf("dp_1", "Mail", 1, "2")]);

  expect(sharedLimitMatcher(stub({ serviceNames: () => [], appBounds }))("app.Mail")).toBe(true);
  expect(findLimitScopes([], appBounds.values())).toEqual({ shared: ["app.Mail"], scoped: [] });
});

test.each([
  ["1", undefined, []],
  ["0", undefined, ["service Mail is wrong: it must be a whole number from 1"]],
  ["", undefined, ["is wrong"]],
  [undefined, "2", ["handler Mail/send belongs on its service"]],
])("%j on a service and %j on its handler have the problems %j", (general, own, problems) => {
  const handlers = [{ name: "send", metadata: bound(own) }];

  expect(findAppBoundProblems(stub({ name: "Mail", metadata: bound(general), handlers }))).toEqual(
    problems.map((text) => expect.stringContaining(text)),
  );
});

test.each([
  ["run_onFailure", {}, []],
  ["mark", { "library.failure-of": "run" }, ["app.Flow/Flow.mark"]],
])("a workflow's shared handler %s with %j counts for %j", (name, metadata, paths) => {
  const handlers = [{ name, type: "shared", metadata }];
  const bounds = findAppBounds([revisionOf("dp_1", "Flow", 1, "2")]);

  const limits = constantHandlerLimits(
    [stub({ name: "Flow", type: "workflow", options: {}, handlers })],
    bounds,
  );

  expect(limits.map(({ path }) => path)).toEqual(paths);
});
