/** Generators that the tests of records share. */
import * as fc from "fast-check";
import { type InvocationId, invocationIdFromBytes } from "#core/model/index";

/** A generator for each case of a union: leaving one out does not compile. */
export type Cases<T extends { readonly kind: string }> = {
  [Kind in T["kind"]]: Omit<Extract<T, { readonly kind: Kind }>, "kind"> extends infer Fields
    ? { [Name in keyof Fields]: fc.Arbitrary<Fields[Name]> }
    : never;
};

export function union<T extends { readonly kind: string }>(cases: Cases<T>): fc.Arbitrary<T> {
  const arbitraries = Object.entries(cases).map(([kind, fields]) =>
    fc.record({ kind: fc.constant(kind), ...(fields as Record<string, fc.Arbitrary<unknown>>) }),
  );
  return fc.oneof(...arbitraries) as unknown as fc.Arbitrary<T>;
}

export function optional<T>(arbitrary: fc.Arbitrary<T>): fc.Arbitrary<T | undefined> {
  return fc.option(arbitrary, { nil: undefined });
}

export function list<T>(arbitrary: fc.Arbitrary<T>): fc.Arbitrary<T[]> {
  return fc.array(arbitrary, { maxLength: 3 });
}

export const uint = fc.oneof(fc.nat(), fc.maxSafeNat());
export const text = fc.string({ unit: "grapheme", maxLength: 12 });
export const payload = fc.uint8Array({ maxLength: 40 });
export const invocationId: fc.Arbitrary<InvocationId> = fc
  .uint8Array({ minLength: 24, maxLength: 24 })
  .map(invocationIdFromBytes);
