import { expect, expectTypeOf, test } from "vitest";
import type { Failure, IfHasUserContents } from "#core/model/index";
import { payloadBytesOf } from "#core/records/command-kinds";
import type { Command } from "#core/state-machine/index";
import { ingest, listProducers } from "#fixtures/partition-producers";
import type { PartitionRequest } from "#runtime/partition/index";
import { requireFormatForRequest, traitsOfRequest } from "#runtime/partition/rpc/request-kinds";

test("a type has contents wherever bytes or a failure are in it", () => {
  type Has<T> = IfHasUserContents<T, "yes", "no">;

  expectTypeOf<Has<{ items: readonly { chunk?: Uint8Array }[] }>>().toEqualTypeOf<"yes">();
  expectTypeOf<Has<{ read(): ReadonlyMap<string, Failure> }>>().toEqualTypeOf<"yes">();
  expectTypeOf<
    Has<{ kind: "a" } | { kind: "b"; pair: [string, Uint8Array] }>
  >().toEqualTypeOf<"yes">();
  expectTypeOf<Has<{ name: string; counts: readonly number[] }>>().toEqualTypeOf<"no">();
});

test.each([ingest([1]), listProducers(1, {})])(
  "$kind is not sent to nodes of format 3",
  (command) => {
    const request = command as PartitionRequest;

    expect(() => requireFormatForRequest(request, 3)).toThrow("finish-upgrade");
    expect(() => requireFormatForRequest(request, 4)).not.toThrow();
    expect(traitsOfRequest(request).owner(request)).toBe("cluster");
  },
);

test("only the signal of a link is kept from nodes of format 3", () => {
  const signal = (ifOpen: boolean) => ({ kind: "append-signal", ifOpen }) as PartitionRequest;

  expect(() => requireFormatForRequest(signal(true), 3)).toThrow("Signed links");
  expect(() => requireFormatForRequest(signal(false), 3)).not.toThrow();
});

test("the message of a failure counts like a value", () => {
  const result = { kind: "failure", failure: { code: 500, message: "x".repeat(5_000) } };

  expect(payloadBytesOf({ kind: "append-signal", result } as Command)).toBe(5_000);
});
