import { expect, test } from "vitest";
import { NOOP_CONDITIONS } from "#base/conditions";
import { NEWEST_FORMAT } from "#core/records/formats";
import { openAudit } from "#node/features/audit";
import { FAKE_CLOCK, FakeLogger } from "../api/ingress/support.ts";

type Parameters = globalThis.Parameters<typeof openAudit>;

interface Situation {
  readonly format?: number;
  readonly isEnabled?: boolean;
  readonly isProtected?: boolean;
}

/** Whether a node records what is asked of it. */
function isOn({ format = NEWEST_FORMAT, isEnabled, isProtected = true }: Situation): boolean {
  const world = {
    clock: FAKE_CLOCK,
    scheduler: { after: () => ({ cancel: () => undefined }) },
    random: { nextBytes: (count: number) => new Uint8Array(count) },
  };
  const audit = { isEnabled, retentionMs: 1_000, bytesMax: 1_000 };
  const configuration = { audit, tls: { allowedNames: { nodes: [], tools: [] }, toolRoles: {} } };
  const logger = Object.assign(new FakeLogger(), { child: () => new FakeLogger() });
  const options = { configuration, world, logger, conditions: NOOP_CONDITIONS };
  const cluster = { format, membership: { self: { nodeId: 1 } }, transport: {} };
  const host = { partitionOfKey: () => 0, requestByPartitionKey: async () => undefined };
  const access = { tokens: { isProtected }, authenticators: [] };
  return openAudit({ ...options, cluster, host, access } as unknown as Parameters[0]).log.isOn;
}

test("nodes record what is asked once their cluster is protected, or as they are told", () => {
  expect(isOn({})).toBe(true);
  expect(isOn({ isProtected: false })).toBe(false);
  expect(isOn({ isProtected: false, isEnabled: true })).toBe(true);
  expect(isOn({ isEnabled: false })).toBe(false);
});

test("nothing is recorded while nodes of the release before would have to read it", () => {
  expect(isOn({ format: 3, isEnabled: true })).toBe(false);
});
