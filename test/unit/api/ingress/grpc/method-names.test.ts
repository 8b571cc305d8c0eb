import { expect, test } from "vitest";
import { findHandlerByGrpcName, findNamedHandler } from "#api/ingress/grpc/method-names";
import { HandlerCache } from "#runtime/calls/handler-cache";
import type { ResolvedHandler } from "#runtime/schema/index";
import { FakeSchema } from "../support.ts";

function cacheWith(...names: readonly (readonly [service: string, handler: string])[]) {
  const schema = new FakeSchema();
  const [first] = schema.handlers as [ResolvedHandler];
  schema.handlers = names.map(([service, handler]) => ({ ...first, service, handler }));
  return new HandlerCache(() => schema);
}

test("names that protobuf does not allow are found with _ in their place", () => {
  const cache = cacheWith(["my-shop", "add.item"], ["shop.v1", "a"]);

  expect(findHandlerByGrpcName(cache, "my_shop", "add.item").resolved.service).toBe("my-shop");
  expect(findHandlerByGrpcName(cache, "shop.v1", "a").resolved.service).toBe("shop.v1");
});

test("a name that stands for two services calls neither", () => {
  const cache = cacheWith(["my-x", "h"], ["my_x", "h"]);

  expect(() => findHandlerByGrpcName(cache, "my_x", "h")).toThrow(
    "'my_x' stands for 'my-x' and 'my_x'",
  );
});

test("calls by name reach services that gRPC cannot tell apart", () => {
  const cache = cacheWith(["my-x", "h-1"], ["my_x", "h_1"]);
  const serviceOf = (service: string, handler: string): string =>
    findNamedHandler(cache, service, handler).resolved.service;

  expect([serviceOf("my-x", "h-1"), serviceOf("my_x", "h_1")]).toEqual(["my-x", "my_x"]);
  expect(serviceOf("my-x", "h_1")).toBe("my-x");
  expect(() => findNamedHandler(cache, "", "h")).toThrow("name the service");
});
