// A token with limits learns of a stall only if it may see all that the cause names.
import { expect, test } from "vitest";
import { causesOfStalls } from "#api/admin/views/stall-causes";
import type { Stall } from "#runtime/partition/index";

const callIn = (scope: string) => ({ id: `inv_${scope}`, target: { scope, service: "S" } });

function stall(name: string, holder: string, awaited?: string): Stall {
  const holders = [{ id: name, call: callIn(holder), awaited: awaited && callIn(awaited) }];
  const facts = { waiting: 1, sinceMs: 0, oldest: callIn("acme"), holderCount: 1 };
  return { kind: "limit", name, holders, ...facts } as unknown as Stall;
}

const STALLS = [
  stall("acme/own", "acme", "acme"),
  stall("shared", "acme"),
  stall("acme/other", "beta"),
  stall("acme/child", "acme", "beta"),
];

test.each([
  [undefined, ["acme/own", "shared", "acme/other", "acme/child"]],
  [{ scopes: ["acme"] }, ["acme/own"]],
  [{ scopes: ["beta"] }, []],
])("a token with the limits %j sees the stalls %j", (limits, names) => {
  const causes = causesOfStalls(STALLS, limits, { serviceNames: () => [] } as never);

  expect(causes.map(({ held_by }) => held_by)).toEqual(names);
});
