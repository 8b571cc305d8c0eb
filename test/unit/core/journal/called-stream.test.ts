import { expect, test } from "vitest";
import { qualifyStreamName } from "#core/journal/called-stream";

test.each([
  ["chat/7", undefined, "chat/7"],
  ["chat/7", "required", "@acme/chat/7"],
  ["@beta/ada", "required", "@beta/ada"],
  ["@beta/ada", "confined", "@acme/@beta/ada"],
  ["@acme/ada", "confined", "@acme/ada"],
])("%s of a handler of acme with the rule %s is %s", (name, rule, expected) => {
  expect(qualifyStreamName(name, { scope: "acme" }, rule)).toBe(expected);
});

test.each([
  ["chat/7", "acme", "@acme/chat/7"],
  ["chat/7", null, "@acme/chat/7"],
  ["@acme/ada", null, "@acme/ada"],
  ["@beta/ada", "acme", "@acme/@beta/ada"],
])("%s of a call with acme's token in the scope %s is %s", (name, scope, expected) => {
  expect(qualifyStreamName(name, { scope, confined_to: "acme" }, undefined)).toBe(expected);
});
