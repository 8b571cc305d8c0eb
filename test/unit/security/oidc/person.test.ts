import { expect, test } from "vitest";
import { personOf } from "#security/oidc/person";

const settings = {
  title: "Example",
  nameClaim: "email",
  roleClaim: "groups",
  roles: { "team-*": "operator", admins: "admin" },
} as const satisfies Parameters<typeof personOf>[1];
const ada = { sub: "17", email: "ada@example.com", groups: ["team-shop"] };

test.each([
  ["a list", {}, { groups: ["staff", "team-a", "team-b", "admins"] }, ["operator", "admin"]],
  ["one text", {}, { groups: "admins" }, ["admin"]],
  ["a claim inside of another", { roleClaim: "a.b" }, { a: { b: ["admins"] } }, ["admin"]],
  [
    "a claim with dots",
    { roleClaim: "https://x.org/g" },
    { "https://x.org/g": "admins" },
    ["admin"],
  ],
  ["the words of a scope", { roleClaim: "scope" }, { scope: "openid admins" }, ["admin"]],
  ["a role for everyone", { roles: { "*": "reader" } as const }, { groups: undefined }, ["reader"]],
])("roles come from %s", (_, changes, claims, roles) => {
  expect(personOf({ ...ada, ...claims }, { ...settings, ...changes }).roles).toEqual(roles);
});

test.each([
  [{}, "ada@example.com"],
  [{ email: undefined }, "17"],
  [{ email_verified: false }, "17"],
  [{ email_verified: "false" }, "17"],
  [{ email: "ada\n\u202Eroot" }, "adaroot"],
])("a person with %j is called %s", (claims, name) => {
  expect(personOf({ ...ada, ...claims }, settings).name).toBe(name);
});

test("an address that is not proven gives no role", () => {
  const byAddress = {
    ...settings,
    roleClaim: "email",
    roles: { "*@example.com": "admin" },
  } as const;
  expect(personOf(ada, byAddress).roles).toEqual(["admin"]);
  expect(() => personOf({ ...ada, email_verified: false }, byAddress)).toThrow("has no role");
});

test("who has no role is told what the provider says", () => {
  const groups = Array.from({ length: 200 }, (_, index) => `g${index}`);
  expect(() => personOf({ ...ada, groups }, settings)).toThrow(/says groups: "g0",.*190 others$/);
  expect(() => personOf({ sub: "17" }, settings)).toThrow(
    "17 has no role here. Example says nothing about groups",
  );
  for (const roleClaim of ["constructor.name", "__proto__", "toString"]) {
    expect(() => personOf(ada, { ...settings, roleClaim, roles: { Object: "admin" } })).toThrow();
  }
});

test.each([
  ["scope", ["stet.orders.read", "billing.admin"]],
  ["scope", "stet.orders.read billing.admin"],
  ["scp", "stet.orders.read  billing.admin"],
  ["scp", ["stet.orders.read billing.admin"]],
  ["groups", ["stet.orders.read", "billing.admin"]],
])("a pattern fits one value of %s: %j", (roleClaim, values) => {
  const roles = { "stet.*.admin": "admin", "stet.*.read": "reader" } as const;
  const person = personOf({ sub: "17", [roleClaim]: values }, { ...settings, roleClaim, roles });
  expect(person.roles).toEqual(["reader"]);
});

test("a person has at most 100 roles with limits", () => {
  const roles = { "t-*": { role: "operator", scopes: ["{1}"] } } as const;
  const withGroups = (length: number) => {
    const groups = Array.from({ length }, (_, index) => `t-${index}`);
    return personOf({ ...ada, groups }, { ...settings, roles });
  };
  expect(withGroups(100).grants).toHaveLength(100);
  expect(() => withGroups(101)).toThrow("has 101 roles with limits");
});
