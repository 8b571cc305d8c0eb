import { expect, test } from "vitest";
import { rowKeyOf } from "#api/introspection/sql-index/index-store";
import { deriveInvocationId, type InvocationId, invocationIdToBytes } from "#core/model/index";

function idOf(key: string, idempotencyKey: string): Uint8Array {
  const types = { serviceType: "virtual-object", handlerType: "exclusive" } as const;
  const target = { ...types, service: "Cart", handler: "add", key, scope: undefined };
  return invocationIdToBytes(deriveInvocationId({ target, idempotencyKey }) as InvocationId);
}

test("calls whose ids differ only in the partition key have different rows in the index", () => {
  const [left, right] = [idOf("ada", "x,add,y"), idOf("ada,add,x", "y")];

  expect(left.subarray(8)).toEqual(right.subarray(8));
  expect(rowKeyOf(left)).not.toBe(rowKeyOf(right));
});
