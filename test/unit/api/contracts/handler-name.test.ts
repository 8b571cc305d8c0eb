import { expect, test } from "vitest";
import { findHandlerName } from "#api/contracts/index";

test("a method stands for the handler of its name, however that is written", () => {
  const find = (...handlers: string[]) => findHandlerName(handlers, "GetOrder");

  expect(find("other", "getOrder")).toBe("getOrder");
  expect(find("get_order")).toBe("get_order");
  expect(find("getOrder", "GetOrder")).toBe("GetOrder");
  expect(find("getOrders")).toBeUndefined();
  // Nobody could tell which is meant.
  expect(find("getOrder", "get_order")).toBeUndefined();
});
