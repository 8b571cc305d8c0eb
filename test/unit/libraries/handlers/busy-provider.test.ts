// Method: the real SDK serves one attempt in memory, and protobufjs reads its last message.
import { createEndpointHandler } from "@restatedev/restate-sdk/fetch";
import protobuf from "protobufjs";
import { expect, test } from "vitest";
import * as stet from "#libraries/handlers/index";

const CALL = Buffer.from("00000000000000080a0161120161180104000000000000027200", "hex");
const ERROR_MESSAGE = 2;
const { root } = protobuf.parse(
  'syntax = "proto2"; message Error { optional uint32 next_retry_delay = 8; }',
);

/** Returns the delay that the attempt requests. Stet counts only a failure that requests none. */
async function delayAfter(attempt: number, options: object) {
  const refuse = () => Promise.reject(new Error("busy"));
  const run = (context: stet.Context) =>
    context.step("ask", refuse, { ...options, classifyError: () => "busy" });
  const services = [stet.service({ name: "Model", handlers: { run } })];
  const handler = createEndpointHandler({ services, logger: () => undefined });
  const headers = {
    "content-type": "application/vnd.restate.invocation.v7",
    "stet-attempt": `${attempt}`,
  };
  const request = { method: "POST", headers, body: CALL };
  const response = await handler(new Request("http://localhost/invoke/Model/run", request));
  let rest = Buffer.from(await response.arrayBuffer());
  while (rest.readUInt16BE(0) !== ERROR_MESSAGE) rest = rest.subarray(8 + rest.readUInt32BE(4));
  const type = root.lookupType("Error");
  return type.toObject(type.decode(rest.subarray(8, 8 + rest.readUInt32BE(4))))["nextRetryDelay"];
}

test.each([
  {},
  { initialRetryInterval: 100 },
  { maxRetryDuration: { days: 1 } },
  { maxRetryDuration: Infinity },
])("after twenty refusals, a step with %j follows the handler's policy", async (options) => {
  expect(await delayAfter(20, options)).toBeGreaterThan(0);
  expect(await delayAfter(21, options)).toBeUndefined();
});
