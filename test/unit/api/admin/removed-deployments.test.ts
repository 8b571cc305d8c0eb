import { expect, test, vi } from "vitest";
import { RemovedDeploymentCleaner } from "#api/admin/removed-deployments";
import type { DeploymentId } from "#core/model/index";
import { STANDARD_SCHEMA_DEFAULTS } from "#fixtures/schema-defaults";
import type { InvocationRow } from "#runtime/partition/index";
import { SchemaRegistry } from "#runtime/schema/index";
import {
  CountingRandom,
  FakeClock,
  MemoryDocuments,
  SILENT_LOGGER,
} from "../../../integration/admin/admin-harness.ts";

const REMOVED_AT_MS = new FakeClock().timeMs;
const HANDLER = { name: "run", type: "shared", options: {} } as const;

/** A registry in which a deployment of `Svc` was removed, and a look at it that the test starts. */
async function setUp(calls: readonly Partial<InvocationRow>[]) {
  const registry = await SchemaRegistry.open({
    documents: new MemoryDocuments(),
    defaults: STANDARD_SCHEMA_DEFAULTS,
    routingHeaders: [],
    clock: new FakeClock(),
    random: new CountingRandom(),
    logger: SILENT_LOGGER,
  });
  const { deployment } = await registry.registerDeployment(
    {
      uri: "http://a/",
      httpVersion: "h2",
      additionalHeaders: [],
      metadata: {},
      isForced: false,
      isBreakingAllowed: false,
      discovered: {
        protocolMode: "bidi-stream",
        minProtocolVersion: 5,
        maxProtocolVersion: 7,
        sdkVersion: undefined,
        services: [{ name: "Svc", type: "service", options: {}, handlers: [HANDLER] }],
      },
    },
    false,
  );
  await registry.deleteDeployment(deployment.id);
  const looks: (() => void)[] = [];
  const inventory = {
    scanner: {
      forget: vi.fn(),
      async *invocations() {
        yield calls.map((call) => withPin(call, deployment.id));
      },
    },
    scheduler: {
      after(_delayMs: number, run: () => void) {
        looks.push(run);
        return { cancel: () => undefined };
      },
    },
  };
  return {
    registry,
    looks,
    forget: inventory.scanner.forget,
    removed: new RemovedDeploymentCleaner(registry, inventory, SILENT_LOGGER),
  };
}

/** The id of the removed deployment in place of the word "removed". */
function withPin(call: Partial<InvocationRow>, id: DeploymentId): InvocationRow {
  const isPinned = call.pinnedDeploymentId === ("removed" as DeploymentId);
  return { ...call, ...(isPinned ? { pinnedDeploymentId: id } : {}) } as InvocationRow;
}

const PINNED = { pinnedDeploymentId: "removed" as DeploymentId };
const OF_SERVICE = { target: { service: "Svc", handler: "run" } as InvocationRow["target"] };
const OF_ANOTHER = { target: { service: "Other", handler: "run" } as InvocationRow["target"] };
const OF_NEWER = { target: { service: "Svc", handler: "new" } as InvocationRow["target"] };
const HOUR_MS = 3_600_000;

test.each<[string, Partial<InvocationRow>, boolean]>([
  ["a suspended call on it", { status: "suspended", ...OF_SERVICE, ...PINNED }, true],
  ["a call that waits to start there", { status: "pending", ...OF_SERVICE, createdAtMs: 0 }, true],
  ["a completed call, which can be restarted there", { status: "completed", ...PINNED }, true],
  ["a completed call that has not run there", { status: "completed", ...OF_SERVICE }, false],
  ["a call of another service", { status: "pending", ...OF_ANOTHER, createdAtMs: 0 }, false],
  [
    "a call that was restarted later, and has nowhere else to go",
    { status: "pending", ...OF_SERVICE, createdAtMs: REMOVED_AT_MS + HOUR_MS },
    true,
  ],
  ["a call of a handler that it lacks", { status: "pending", ...OF_NEWER, createdAtMs: 0 }, false],
])("%s: is the removed deployment kept?", async (_name, call, isKept) => {
  const { registry, looks, forget, removed } = await setUp([call]);

  removed.noteChange();
  looks[0]?.();
  await expect.poll(() => looks.length).toBe(2);
  expect(registry.view().document.removed).toHaveLength(1);
  looks[1]?.();

  // A look that keeps everything shows by the next one.
  await expect
    .poll(() => [looks.length, forget.mock.calls.length])
    .toEqual(isKept ? [3, 0] : [2, 1]);
  expect(registry.view().document.removed).toHaveLength(isKept ? 1 : 0);
});
