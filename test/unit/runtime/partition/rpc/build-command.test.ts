import { expect, test } from "vitest";
import { buildLogCommand } from "#runtime/partition/rpc/build-command";
import { stub } from "../../../stub.ts";

test.each([
  [undefined, "of the router"],
  ["k", '["k","m",{"kind":"open"}]'],
])(
  "a level's change with the key %s is deduplicated by %s",
  async (idempotencyKey, deduplicationId) => {
    const change = { kind: "change-level", path: "m", change: { kind: "open" } } as const;

    const build = (await buildLogCommand({ ...change, idempotencyKey }, stub({}))) as (
      origin: object,
    ) => object;

    expect(build({ deduplicationId: "of the router" })).toEqual({ ...change, deduplicationId });
  },
);
