// Method: the real SDK serves one attempt in memory, and protobufjs reads its last message.
import { createEndpointHandler } from "@restatedev/restate-sdk/fetch";
import protobuf from "protobufjs";
import { expect, test } from "vitest";
import * as stet from "#libraries/handlers/index";

const CALL = Buffer.from("00000000000000080a0161120161180104000000000000027200", "hex");
const ERROR_MESSAGE = 2;
const RUN_RESULT = 5;
const { root } = protobuf.parse(
  'syntax = "proto2"; message Error { optional uint32 next_retry_delay = 8; }',
);

/** Returns the messages of an attempt whose step is refused. */
async function attemptOf(attempt: number, options: object) {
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
  const messages = new Map<number, Buffer>();
  for (let rest = Buffer.from(await response.arrayBuffer()); rest.length > 0;) {
    const end = 8 + rest.readUInt32BE(4);
    messages.set(rest.readUInt16BE(0), rest.subarray(8, end));
    rest = rest.subarray(end);
  }
  return messages;
}

/** Returns the delay that the attempt requests. Stet counts only a failure that requests none. */
async function delayAfter(attempt: number, options: object) {
  const type = root.lookupType("Error");
  const message = (await attemptOf(attempt, options)).get(ERROR_MESSAGE) as Buffer;
  return type.toObject(type.decode(message))["nextRetryDelay"];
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

test("a step whose maxRetryDuration is unreadable is not retried after a refusal", async () => {
  const messages = await attemptOf(1, { maxRetryDuration: new Date(0) });

  expect([messages.has(RUN_RESULT), messages.has(ERROR_MESSAGE)]).toEqual([true, false]);
});
