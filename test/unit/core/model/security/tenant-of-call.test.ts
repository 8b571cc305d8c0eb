import { expect, test } from "vitest";
import type { InvocationMetadata } from "#core/model/index";
import { isReachableByTenant } from "#core/model/security/tenant-of-call";
import { stub } from "../../../stub.ts";

const calledFrom = (scope: string | undefined) => ({ kind: "service", target: { scope } });

test.each([
  ["a client's call", {}, { kind: "ingress" }, [""]],
  ["a call from outside all scopes", {}, calledFrom(undefined), [""]],
  ["a call from acme's scope", {}, calledFrom("acme"), ["", "acme"]],
  ["a workflow from acme's scope", { handlerType: "workflow" }, calledFrom("acme"), [""]],
  ["a call from acme's scope into beta's", { scope: "beta" }, calledFrom("acme"), ["beta"]],
])("the tenants that reach %s of the backend", (_, target, invokedBy, expected) => {
  const call: InvocationMetadata = stub({ target, invokedBy });

  const tenants = ["", "acme", "beta"].filter((tenant) => isReachableByTenant(call, tenant));

  expect(tenants).toEqual(expected);
});
