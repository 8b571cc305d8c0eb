import { expect, test } from "vitest";
import { failureCauseOf, NODE_LOST, NODE_STOPPED } from "#core/journal/interruptions";
import { stub } from "../../stub.ts";

test.each([
  ["NODE_STOPPED", "", "shutdown"],
  ["NODE_LOST", "", "node-lost"],
  ["RT0010", "", "connection"],
  ["RT0001", "the abort timeout is up", "timeout"],
  ["RT0001", "no memory", "error"],
  ["RT0007", "abort timeout", "error"],
])("%s with the message %j has the cause %s", (documentedCode, message, cause) => {
  expect(failureCauseOf(stub({ documentedCode, failure: { message } }))).toBe(cause);
});

test("the failures of nodes keep the code by which a new leader knows them", () => {
  expect([NODE_LOST.failure.code, NODE_STOPPED.failure.code]).toEqual([503, 503]);
});
