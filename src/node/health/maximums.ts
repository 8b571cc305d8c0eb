/**
 * The maximums that a cluster can reach by growing, each with its way back. A row in `MAXIMUMS` is
 * all that the condition `MAXIMUM_NEAR` and the manual's table need.
 */
import { KNOWN_CAUSES_MAX, SAVED_VIEWS_MAX } from "#api/admin/board/board";
import { LIST_BYTES_MAX } from "#api/admin/board/shared-list";
import { CONTRACTS_DOCUMENT_BYTES_MAX } from "#api/contracts/contract-document";
import { assert } from "#base/assert";
import type { ConditionFinding } from "#base/conditions";
import { decodeJson, encodeJson } from "#base/json-bytes";
import {
  DESTINATIONS_MAX,
  EVENT_RULES_MAX,
  EVENTS_DOCUMENT_BYTES_MAX,
} from "#connectors/events/events-document";
import { KAFKA_DOCUMENT_BYTES_MAX } from "#connectors/kafka/cluster-registry";
import { SUBSCRIPTIONS_DOCUMENT_BYTES_MAX } from "#connectors/subscriptions/subscription-registry";
import { SUBSCRIPTIONS_MAX } from "#connectors/subscriptions/subscription-service";
import type { KnownFailureCause } from "#core/api-types/saved-views";
import type { DocumentName } from "#platform/documents/document-table";
import type { StoredDocument } from "#platform/documents/versioned-document";
import type { RuleRegistry, SchemaRegistry } from "#runtime/schema/index";
import { PARTS_BYTES_MAX } from "#runtime/schema/registry-format";
import { isReleaseRunning } from "#runtime/schema/release";
import { RUNNING_RELEASES_MAX } from "#runtime/schema/release-changes";
import {
  countZonedBudgets,
  PAUSED_QUEUES_MAX,
  RULE_DOCUMENT_BYTES_MAX,
  RULES_MAX,
  ZONED_BUDGETS_MAX,
} from "#runtime/schema/rule-document";
import { type StoredToken, TOKENS_BYTES_MAX, TOKENS_MAX } from "#security/auth/token-list";
import { REVOCATIONS_BYTES_MAX } from "#security/ca/revocation-registry";
import {
  DESTROYED_MAX,
  type KeyCounts,
  ROTATED_SCOPES_MAX,
} from "#security/encryption/key-maximums";

/** The parts of a node that know what exists. All of them answer from memory. */
export interface MaximumSources {
  readonly documents: { get(name: string): Promise<StoredDocument | undefined> };
  readonly registry: Pick<SchemaRegistry, "view" | "weight">;
  readonly rules: Pick<RuleRegistry, "view">;
  /** A node without a master key has none. */
  readonly keys?: { readonly counts: KeyCounts } | undefined;
  readonly nowMs: number;
}

type Reading<Value> = (sources: MaximumSources) => Value | Promise<Value>;

export type Maximum = readonly [
  what: string,
  max: number,
  unit: "count" | "bytes",
  /** Counts what exists now. */
  used: Reading<number>,
  /** The command that lowers the count, without `stet`, if there is one. */
  wayBack: string | undefined,
];

const weight: Reading<number> = ({ registry }) => registry.weight();
const releases: Reading<number> = ({ registry }) =>
  (registry.view().document.releases ?? []).filter(isReleaseRunning).length;
const rules: Reading<number> = (sources) => sources.rules.view().rules.length;
const zonedBudgets: Reading<number> = (sources) => countZonedBudgets(sources.rules.view().rules);
const pausedQueues: Reading<number> = (sources) => sources.rules.view().pausedQueues.length;
const rotatedKeys: Reading<number> = ({ keys }) => keys?.counts.rotated ?? 0;
const destroyedKeys: Reading<number> = ({ keys }) => keys?.counts.destroyed ?? 0;
const subscriptions = listIn("schema/subscriptions", "subscriptions");
const destinations = listIn("schema/events", "destinations");
const eventRules = listIn("schema/events", "rules");
const views = listIn("schema/views", "entries");
// The next addition drops expired tokens and marks, so they do not count.
const tokens = listIn<StoredToken>(
  "access/tokens",
  "tokens",
  ({ expiresAtMs = Infinity }, nowMs) => nowMs < expiresAtMs,
);
const causes = listIn<KnownFailureCause>(
  "schema/known-causes",
  "entries",
  ({ until }, nowMs) => nowMs < Date.parse(until),
);

// biome-ignore format: A row reads best on one line.
export const MAXIMUMS: readonly Maximum[] = [
  ["deployments", PARTS_BYTES_MAX, "bytes", weight, "deployments remove --drained"],
  ["running releases", RUNNING_RELEASES_MAX, "count", releases, "releases promote"],
  ["contracts", CONTRACTS_DOCUMENT_BYTES_MAX, "bytes", size("schema/contracts"),
    "contracts remove"],
  ["rules", RULES_MAX, "count", rules, "rules delete"],
  ["rules", RULE_DOCUMENT_BYTES_MAX, "bytes", size("schema/rules"), "rules delete"],
  ["budgets with a time zone", ZONED_BUDGETS_MAX, "count", zonedBudgets, "rules delete"],
  ["paused queues", PAUSED_QUEUES_MAX, "count", pausedQueues, "vqueues resume"],
  ["subscriptions", SUBSCRIPTIONS_MAX, "count", count(subscriptions), "subscriptions delete"],
  ["subscriptions", SUBSCRIPTIONS_DOCUMENT_BYTES_MAX, "bytes", size("schema/subscriptions"),
    "subscriptions delete"],
  ["Kafka clusters", KAFKA_DOCUMENT_BYTES_MAX, "bytes", size("schema/kafka-clusters"),
    "kafka-clusters delete"],
  ["destinations", DESTINATIONS_MAX, "count", count(destinations), "events destinations delete"],
  ["event rules", EVENT_RULES_MAX, "count", count(eventRules), "events rules delete"],
  ["destinations and event rules", EVENTS_DOCUMENT_BYTES_MAX, "bytes", size("schema/events"),
    "events destinations delete"],
  ["tokens", TOKENS_MAX, "count", count(tokens), "access revoke"],
  ["tokens", TOKENS_BYTES_MAX, "bytes", sizeOfList(tokens), "access revoke"],
  ["revoked certificates", REVOCATIONS_BYTES_MAX, "bytes", size("access/revoked-certificates"),
    "access forget-revocations"],
  ["saved views", SAVED_VIEWS_MAX, "count", count(views), "views delete"],
  ["saved views", LIST_BYTES_MAX, "bytes", size("schema/views"), "views delete"],
  ["known causes", KNOWN_CAUSES_MAX, "count", count(causes), "causes unmark"],
  ["known causes", LIST_BYTES_MAX, "bytes", sizeOfList(causes), "causes unmark"],
  ["scopes with a rotated key", ROTATED_SCOPES_MAX, "count", rotatedKeys, "keys destroy"],
  ["destroyed keys", DESTROYED_MAX, "count", destroyedKeys, undefined],
];

/** Returns one finding that names every maximum of which four fifths are used, or no finding. */
export async function findNearMaximums(
  sources: MaximumSources,
): Promise<readonly ConditionFinding[]> {
  const near: string[] = [];
  for (const [what, max, unit, read, wayBack] of MAXIMUMS) {
    const used = await read(sources);
    if (used * 5 < max * 4) continue;
    const share = `${Math.floor((100 * used) / max)} % of ${formatMaximum(max, unit)}`;
    near.push(`${what} at ${share} (${wayBack ? `stet ${wayBack}` : "nothing lowers it"})`);
  }
  return near.length === 0 ? [] : [{ detail: near.join("; ") }];
}

export function formatMaximum(max: number, unit: Maximum[2]): string {
  if (unit === "count") return max.toLocaleString("en");
  return max < 1024 ** 2 ? `${max / 1024} KiB` : `${max / 1024 ** 2} MiB`;
}

function size(name: DocumentName): Reading<number> {
  return async ({ documents }) => (await documents.get(name))?.contents.length ?? 0;
}

function count(list: Reading<readonly unknown[]>): Reading<number> {
  return async (sources) => (await list(sources)).length;
}

function sizeOfList(list: Reading<readonly unknown[]>): Reading<number> {
  return async (sources) => encodeJson(await list(sources)).length;
}

/** Reads a list from the stored document, since its owner may not be loaded on this node. */
function listIn<Item>(
  name: DocumentName,
  field: string,
  counts: (item: Item, nowMs: number) => boolean = () => true,
): Reading<readonly Item[]> {
  const decoded = new WeakMap<StoredDocument, readonly Item[]>();
  return async ({ documents, nowMs }) => {
    const document = await documents.get(name);
    if (document === undefined) return [];
    const items =
      decoded.get(document) ?? decodeJson<Record<string, Item[]>>(document.contents)[field];
    assert(items !== undefined, "the document has its list");
    decoded.set(document, items);
    return items.filter((item) => counts(item, nowMs));
  };
}
