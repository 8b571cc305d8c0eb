import { expect, test } from "vitest";
import { inputContentTypeOf, inputPayloadFormOf } from "#api/ingress/grpc/payload-form";
import { HandlerCache, type HandlerEntry } from "#runtime/calls/handler-cache";
import type { InputRule, ResolvedHandler } from "#runtime/schema/index";
import { FakeSchema } from "../support.ts";

function entryWith(...inputRules: InputRule[]): HandlerEntry {
  const schema = new FakeSchema();
  const handler = { ...(schema.handlers[0] as ResolvedHandler), inputRules };
  schema.handlers = [handler];
  const cache = new HandlerCache(() => schema);
  const service = cache.service(handler.service);
  return (service && cache.handler(service, handler.handler)) as HandlerEntry;
}

const takes = (contentType: string): InputRule => {
  return { kind: "content-type", contentType, bodyRequired: false };
};

test.each([
  [[takes("application/json")], "json", "application/json"],
  [[takes("*/*")], "json", "application/json"],
  [[{ kind: "nothing" }], "json", "application/json"],
  [[takes("image/png")], "bytes", "image/png"],
  [[takes("image/*")], "bytes", "application/octet-stream"],
] as const)("a handler that takes %j", (rules, form, type) => {
  const entry = entryWith(...rules);
  expect([inputPayloadFormOf(entry), inputContentTypeOf(entry)]).toEqual([form, type]);
});
