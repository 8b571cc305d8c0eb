import { expect, test } from "vitest";
import { completeSql } from "#console/model/complete-sql";

const SCHEMA = new Map([
  ["state", ["service_name", "service_key", "value"]],
  ["sys_invocation", ["id", "status", "target_service_name"]],
]);

/** `|` is the caret. */
function complete(text: string, isAsked = false) {
  return completeSql(text.replace("|", ""), text.indexOf("|"), SCHEMA, isAsked);
}

test.each([
  ["SELECT * FROM |", ["state", "sys_invocation"]],
  ["select * from state join INV|", ["sys_invocation"]],
  ["SELECT serv| FROM state", ["service_name", "service_key"]],
  ["SELECT serv| FROM sys_invocation", ["target_service_name"]],
  ["SELECT serv|", ["service_name", "service_key", "target_service_name"]],
  ["SELECT s.| FROM sys_invocation i JOIN state AS s", ["service_name", "service_key", "value"]],
  ["SELECT state.v| FROM sys_invocation JOIN state", ["value", "service_name", "service_key"]],
  ["SELECT 'from state', stat| FROM sys_invocation", ["status"]],
  ["SELECT * FROM state wh|", ["WHERE"]],
])("%s offers %j", (text, names) => {
  expect(complete(text)?.names.map(({ name }) => name)).toEqual(names);
});

test.each([
  "SELECT |",
  "SELECT 'stat|",
  "SELECT 1 -- stat|",
  "SELECT /* stat| */",
  "SELECT 1|",
  "SELECT * FROM state|",
  "SELECT nothing|",
])("%s offers nothing", (text) => {
  expect(complete(text)).toBeUndefined();
});

test("a name replaces the whole word around the caret", () => {
  expect(complete("SELECT st|xx FROM sys_invocation")).toMatchObject({ from: 7, to: 11 });
});

test("names are offered before the first letter on request", () => {
  expect(complete("SELECT | FROM sys_invocation", true)?.names[0]?.name).toBe("id");
});

test("the shortest table that fits comes first", () => {
  const schema = new Map(["sys_rule_limits", "sys_rules"].map((name) => [name, []]));

  expect(completeSql("from sys_ru", 11, schema, false)?.names[0]?.name).toBe("sys_rules");
});
