import { expect, test } from "vitest";
import { GatewayErrors } from "#runtime/invoker/retries/gateway-errors";
import { DEPLOYMENT } from "../fake-node.ts";

test.each([
  [4_999, false],
  [5_000, true],
  [119_999, true],
  [120_000, false],
])("two errors %i ms apart show an outage: %s", (gapMs, isDown) => {
  const errors = new GatewayErrors();

  expect([errors.add(DEPLOYMENT, 7), errors.add(DEPLOYMENT, 7 + gapMs)]).toEqual([false, isDown]);
});
