import { createHash } from "node:crypto";
import { sleep } from "#async/sleep";
import { decodeJson } from "#base/json-bytes";
import { encode } from "#base/wire-codec";
import { ServerError } from "#core/errors/index";
import { formatAllows } from "#core/records/formats";
import { rulesCodec } from "#core/records/row-codec";
import { eventRulesOf, type PartitionRule } from "#core/state-machine/index";
import type { Inspector } from "#runtime/partition/index";
import { RuleRegistry } from "#runtime/schema/index";
import { ID_STATUS_INSPECTORS } from "#runtime/submit/id-status";
import type { NodeParts } from "../feature.ts";

/** The name of the query for the event rules that a partition applies. */
export const EVENT_RULES_INSPECTOR = "events.rules";
/** The name of the query for a digest of the limits that a partition applies. */
const LIMITS_INSPECTOR = "limits.digest";
const POLL_MS = 20;

export type NodeRules = Awaited<ReturnType<typeof openRules>>;

/** Watches the rules of flow control. `events.ts` passes them on to the partitions. */
export async function openRules(parts: NodeParts) {
  const { world, logger, documents, cluster } = parts;
  const registry = await RuleRegistry.open({
    documents,
    clock: world.clock,
    logger: logger.child({ component: "schema" }),
    format: () => cluster.format,
  });
  const inspectors: Record<string, Inspector> = {
    ...ID_STATUS_INSPECTORS,
    [EVENT_RULES_INSPECTOR]: ({ read }) => read((state) => eventRulesOf(state.rules())),
    [LIMITS_INSPECTOR]: ({ read }) => read((state) => digestOf(state.rules())),
  };
  return {
    registry,
    routeServices: {
      rules: registry,
      awaitLimits: (timeoutMs: number) => awaitLimits(parts, timeoutMs),
    },
    inspectors,
    close: () => registry.close(),
  };
}

/**
 * Waits until all partitions apply this node's current limits. Returns those that still lag at the
 * timeout.
 */
async function awaitLimits(
  { host, world, cluster }: NodeParts,
  timeoutMs: number,
): Promise<readonly number[]> {
  // Do not wait before the format `flow-control` is enabled: leaders of an older version cannot
  // answer the query.
  if (!formatAllows(cluster.format, "flow-control")) return [];
  const giveUpAtMs = world.clock.monotonicMs() + timeoutMs;
  const leftMs = (): number => giveUpAtMs - world.clock.monotonicMs();
  const follows = async (partitionId: number): Promise<boolean> => {
    try {
      const query = { partitionId, name: LIMITS_INSPECTOR, request: null };
      const answer = await host.inspect({
        ...query,
        leaderTimeoutMs: Math.max(POLL_MS, leftMs()),
      });
      // Compare with this node's newest limits, since a later write may have replaced those that
      // the caller waits for.
      return answer !== undefined && decodeJson(answer) === digestOf(host.rules.known ?? []);
    } catch (error) {
      if (error instanceof ServerError) return false;
      throw error;
    }
  };
  for (let behind = host.allPartitionIds; ; await sleep(world.scheduler, POLL_MS)) {
    const answers = await Promise.all(behind.map(follows));
    behind = behind.filter((_id, index) => !answers[index]);
    if (behind.length === 0 || leftMs() <= 0) return behind;
  }
}

const digests = new WeakMap<readonly PartitionRule[], string>();

/**
 * Hashes the rules for limits, objects and pauses. It omits the budgets' time zone offsets, which
 * can differ between nodes around the turn of the year.
 */
function digestOf(all: readonly PartitionRule[]): string {
  const known = digests.get(all);
  if (known !== undefined) return known;
  const rules = all
    .filter((rule) => rule.kind === "limit")
    .map(({ flow, ...rule }) => ({
      ...rule,
      flow: flow && { ...flow, budgets: flow.budgets.map((one) => ({ ...one, offsets: [] })) },
    }));
  const others = all.filter(({ kind }) => kind === "objects" || kind === "pause");
  const digest = createHash("sha256")
    .update(encode(rulesCodec, { rules: [...rules, ...others] }))
    .digest("base64");
  digests.set(all, digest);
  return digest;
}
