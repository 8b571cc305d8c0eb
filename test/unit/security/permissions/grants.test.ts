import { expect, test } from "vitest";
import type { Operation } from "#base/operation";
import type { RoleRules } from "#core/model/security/role-names";
import { describeRights, rightsForNames, rightsForOperation } from "#security/permissions/grants";
import { INGRESS_OPERATIONS } from "#security/permissions/ingress-operations";
import { mayUseOperation } from "#security/permissions/roles";
import { isWithinRestrictions } from "#security/permissions/token-restrictions";

const RULES: RoleRules = {
  staff: "reader",
  platform: "admin",
  "stet-*-operator": { role: "operator", services: ["{1}.*"], scopes: ["{1}"] },
  "stet-*-reader": { role: "reader", scopes: ["{1}"] },
  "repo:*/*": { role: "caller", scopes: ["{1}"], keys: ["{2}-*"] },
};
const about = { port: "admin", name: "", text: "", subject: "invocations" } as const;
const LIST: Operation = { ...about, access: "read" };
const KILL: Operation = { ...about, access: "change" };

test.each([
  [["stet-shop-operator"], ["operator (service shop.*, scope shop)"]],
  [["stet-a-operator-reader"], ["reader (scope a-operator)"]],
  [["repo:acme/web/app"], ["caller (scope acme, key web/app-*)"]],
  [["repo:{2}/$&"], ["caller (scope {2}, key $&-*)"]],
  [["stet-*-operator", "stet-s*-reader", "stet--operator", "stet-operator"], []],
  [[`stet-${"x".repeat(201)}-reader`], []],
  [["stet-a-reader", "stet-a-reader"], ["reader (scope a)"]],
  [["staff", "stet-a-reader"], ["reader"]],
  [["platform", "stet-a-operator"], ["admin"]],
])("the groups %j give %j", (groups, rights) => {
  expect(describeRights(rightsForNames(RULES, groups))).toEqual(rights);
});

test("a rule for everyone needs a group only if its limits name it", () => {
  const of = (scope: string) => rightsForNames({ "*": { role: "reader", scopes: [scope] } }, []);
  expect([of("demo"), of("{1}")].map(describeRights)).toEqual([["reader (scope demo)"], []]);
});

test("groups add up, and the services of one do not reach the scope of another", () => {
  const rights = rightsForNames(RULES, ["stet-a-operator", "stet-b-operator", "stet-c-reader"]);
  const reached = (operation: Operation) =>
    ["a.Cart a", "b.Cart b", "a.Cart b", "c.Cart c", "d.Cart d"].filter((each) => {
      const [service = "", scope] = each.split(" ");
      return isWithinRestrictions(rightsForOperation(rights, operation).limits, { service, scope });
    });

  expect(reached(KILL)).toEqual(["a.Cart a", "b.Cart b"]);
  expect(reached(LIST)).toEqual(["a.Cart a", "b.Cart b", "c.Cart c"]);
  // An operator would see the payloads of c.
  expect(rightsForOperation(rights, LIST).roles).toEqual(["reader"]);
});

test("a role without limits does not lift those of another", () => {
  const rights = rightsForNames(RULES, ["staff", "stet-a-operator"]);

  expect(rightsForOperation(rights, LIST)).toEqual({ roles: ["reader"], limits: undefined });
  expect(rightsForOperation(rights, KILL)).toMatchObject({
    roles: ["operator"],
    limits: { scopes: ["a"] },
  });
  const deploy: Operation = { ...KILL, subject: "deployments" };
  expect(mayUseOperation(rightsForOperation(rights, deploy).roles, deploy)).toBe(false);
});

test.each(["caller", "reader"] as const)("an end user who is a %s elsewhere stays one", (role) => {
  const grants = [role, "end-user" as const].map((it) => ({ role: it, limits: { scopes: [it] } }));

  expect(rightsForOperation({ roles: [], grants }, INGRESS_OPERATIONS.status)).toMatchObject({
    roles: ["end-user"],
  });
});
