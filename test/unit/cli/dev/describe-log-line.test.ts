// What the node logs, as `stet dev` says it.
import { expect, test } from "vitest";
import { describeLogLine } from "#cli/dev/describe-log-line";

const TAKEN =
  "Cannot listen on 127.0.0.1:8080 for the ingress: another process listens there. Set another";

test.each([
  ["BAD_PATH", "/", "/  refused: it says why"],
  ["HANDLER_NOT_FOUND", "/Shop/pay", "Shop/pay  refused: it says why"],
  ["REQUEST_ABORTED", "/Shop/pay", "Shop/pay  its client left before the answer"],
])("a request that ends with %s", (code, target, line) => {
  const fields = { message: "Request refused", code, target, reason: "it says why" };

  expect(describeLogLine(JSON.stringify({ target: "stet::ingress", fields }))).toBe(line);
});

test("who has a node already is told how it takes another service", () => {
  const fields = { message: "Cannot start", error: { message: TAKEN } };
  const line = describeLogLine(JSON.stringify({ target: "stet", fields }));

  expect(line).toContain("stet deployments register 9081");
  expect(line).toContain("stet dev --use-random-ports");
});
