import { expect, test } from "vitest";
import {
  type BackOff,
  backOffAfterError,
  backOffAfterGrant,
  backOffAfterProbe,
  ignoresErrorOf,
  isBackOffOver,
} from "#core/state-machine/flow-control/coordinator/back-off";
import { local } from "#fixtures/partition-commands";

const nowMs = 100_000;
const callerOf = (tenant: string, call = tenant) => ({
  invocationId: local(call),
  path: `m/${tenant}`,
});
/** A report without a tenant is one of format 6. */
const by = (tenant?: string, call?: string) => ({
  grantedMs: 11,
  depth: 0,
  nowMs,
  caller: tenant ? callerOf(tenant, call) : undefined,
});
/** Tenant `a` has closed this level, and tenant `s` before it. */
const closed = (change = {}): BackOff => ({
  sinceMs: 5,
  closedAtMs: 10,
  closedUntilMs: 20,
  delayMs: 4_000,
  width: 1,
  allowance: 0,
  lastGrantMs: 10,
  closedBy: callerOf("a"),
  suspects: ["s"],
  ...change,
});

test.each([
  [undefined, 600_020],
  [15, 600_020],
  [30, 600_030],
])("a back-off that has ignored an error at %s is over at %i", (ignoredMs, endMs) => {
  expect([endMs - 1, endMs].map((ms) => isBackOffOver(closed({ ignoredMs }), ms))).toEqual([
    false,
    true,
  ]);
});

test.each([
  ["a", {}, { lastGrantMs: nowMs }],
  ["s", {}, { lastGrantMs: nowMs }],
  [undefined, {}, { lastGrantMs: nowMs }],
  ["b", { closedBy: undefined }, { lastGrantMs: nowMs }],
  ["b", { suspects: undefined }, { lastGrantMs: nowMs, otherStartMs: nowMs }],
  ["b", { width: 1_024 }, { otherStartMs: nowMs }],
])("a grant to %s at a level with %j notes %j", (tenant, before, change) => {
  expect(backOffAfterGrant(closed(before), by(tenant))).toEqual(closed({ ...before, ...change }));
});

test.each([
  ["the closing call", true, by("a"), {}],
  ["its tenant", false, by("a", "2"), {}],
  ["its tenant just after another's success", true, by("a", "2"), { contradictedMs: 70_001 }],
  ["its tenant 30 s after that", false, by("a", "2"), { contradictedMs: 70_000 }],
  ["a suspect just after another's start", true, by("s"), { otherStartMs: 70_001 }],
  ["another tenant", false, by("b"), { contradictedMs: nowMs }],
  ["a call of format 6", false, by(), { closedBy: undefined }],
])("a level ignores the error of %s: %s", (_, isIgnored, reported, change) => {
  expect(ignoresErrorOf(closed(change), reported)).toBe(isIgnored);
});

test("the lowest level tells tenants apart by their scopes", () => {
  const startOf = (scope?: string) =>
    backOffAfterGrant(closed(), { ...by(), depth: 1, caller: { ...callerOf("a"), scope } })
      .otherStartMs;

  expect([startOf(), startOf("acme")]).toEqual([undefined, nowMs]);
});

test.each([
  ["a", undefined, 1_000, 2_000, undefined],
  ["a", 0, 1, 2_000, undefined],
  ["a", 99_000, 5_000, 2_000, undefined],
  ["a", 99_000, 5_000, 4_000, closed()],
  ["b", 99_000, 20_000, 8_000, closed()],
  ["b", 99_000, 60_000, 60_000, closed({ delayMs: 32_000 })],
  [undefined, 99_000, 99_000, 8_000, closed()],
])(
  "an error of %s that asks for %s ms closes for %i, and next for %i",
  (tenant, askedMs, ms, delayMs, before) => {
    expect(backOffAfterError(before, { ...by(tenant), delayMs: askedMs })).toMatchObject({
      closedUntilMs: nowMs + ms,
      delayMs,
      closedBy: by(tenant).caller,
    });
  },
);

test.each([
  ["b", "s", "sa"],
  ["s", "s", "a"],
  ["a", "", undefined],
  [undefined, "s", undefined],
  ["b", "12345678", "2345678a"],
])("an error of %s turns the suspects %j into %j", (tenant, before, after) => {
  const { suspects } = backOffAfterError(closed({ suspects: [...before] }), {
    ...by(tenant),
    delayMs: 1,
  });

  expect(suspects?.join("")).toBe(after);
});

const WIDER = { width: 8, allowance: 6, delayMs: 1_000 };

test.each([
  ["b", "passed", { closedAtMs: 11 }, {}],
  ["b", "failed", {}, { allowance: 2 }],
  ["b", "failed", { allowance: 4 }, {}],
  ["a", "rejected", {}, { allowance: 2 }],
  ["b", "rejected", {}, { allowance: 2, otherStartMs: undefined }],
  ["a", "passed", {}, WIDER],
  ["b", "passed", {}, { ...WIDER, contradictedMs: nowMs }],
  ["s", "passed", {}, { ...WIDER, contradictedMs: nowMs, suspects: undefined }],
  ["a", "passed", { width: 256 }, { ...WIDER, width: 512, allowance: 258 }],
  ["a", "passed", { width: 512 }, undefined],
  ["a", "passed", { width: 1_024, contradictedMs: 3 }, { allowance: 1_024, delayMs: 1_000 }],
] as const)(
  "a probe of %s that has %s at a level with %j changes %j",
  (tenant, kind, own, change) => {
    const before = closed({ width: 4, allowance: 1, otherStartMs: 7, ...own });

    expect(backOffAfterProbe(before, { ...by(tenant), kind })).toEqual(
      change && { ...before, ...change },
    );
  },
);
