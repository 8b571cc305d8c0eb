import { expect, test } from "vitest";
import { endUserOf, isKeyOfAllUsers } from "#security/auth/end-user";
import { INGRESS_OPERATIONS } from "#security/permissions/ingress-operations";
import { stub } from "../../stub.ts";

const userOf = (identity: object) =>
  endUserOf(
    stub({ name: "name", proof: "signed", roles: ["end-user"], ...identity }),
    INGRESS_OPERATIONS.call,
  );

test.each([
  [["end-user"], true],
  [["end-user", "metrics"], true],
  [["end-user", "caller"], false],
  [["metrics"], false],
])("a client with the roles %j calls as an end user: %s", (roles, isUser) => {
  expect(userOf({ roles }) !== undefined).toBe(isUser);
});

test.each([
  [{}, undefined],
  [{ user: "a@é %\ud800" }, "a@%C3%A9%20%25%EF%BF%BD"],
  [{ proof: "provider" }, "name"],
])("the handler of %j gets the user %s", (identity, header) => {
  expect(userOf(identity)?.header).toBe(header);
});

test("users share their calls only if they have one name at one issuer", () => {
  const users = [
    {},
    { name: "b" },
    { user: "a" },
    { user: "c" },
    { issuer: "i" },
    { proof: "token" },
  ];

  expect(new Set(users.map((each) => userOf(each)?.keyPrefix)).size).toBe(6);
  expect(userOf({ user: "a", name: "b" })).toEqual(userOf({ user: "a" }));
});

test.each([
  ["", [""], true],
  ["", ["*"], false],
  ["", undefined, false],
  ["a", ["a"], false],
  [undefined, [""], false],
])("all users would share the key %j under the patterns %j: %s", (key, keys, isShared) => {
  expect(isKeyOfAllUsers(key, keys && { keys })).toBe(isShared);
});
