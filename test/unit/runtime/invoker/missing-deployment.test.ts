import { expect, test } from "vitest";
import { eventServiceOf } from "#core/model/index";
import { DEPLOYMENT, FakeNode, SERVICE } from "./fake-node.ts";
import { failureOf } from "./observations.ts";

const MISSING = { ...SERVICE, handler: "missing" };

test("a pinned deployment without the handler is named, and how to go on", () => {
  const node = new FakeNode();
  node.invoke(MISSING, { pinnedDeploymentId: DEPLOYMENT, pinnedProtocolVersion: 7 });

  const { documentedCode, message } = failureOf(node);

  expect(documentedCode).toBe("RT0011");
  expect(message).toContain(`'${DEPLOYMENT}' at http://handlers:9080/prefix?q=1 no longer has`);
  expect(message).toContain("the handler Svc/missing");
  expect(message).toContain("Register one that has it there, with force, or resume");
  expect(node.streams).toEqual([]);
});

test("an event whose destination was deleted is not told to register a deployment", () => {
  const node = new FakeNode();
  node.invoke({ ...MISSING, service: eventServiceOf("billing") });

  expect(failureOf(node).message).toMatch(/destination.*billing does not exist; create it again/);
});

test("an accepted call goes to a deployment that new ones do not find", () => {
  const node = new FakeNode();
  const present = node.schema;
  const forAcceptedCalls = Object.create(present);
  Object.assign(present, { forAcceptedCalls, resolveHandler: () => undefined });
  forAcceptedCalls.resolveHandler = Object.getPrototypeOf(present).resolveHandler;

  node.invoke();

  expect(node.streams).toHaveLength(1);
});
