/** Outgoing events. Their code loads when the cluster has a destination, or a route needs it. */
import { isDeepStrictEqual } from "node:util";
import { sleep } from "#async/sleep";
import { PAUSE_DOCUMENT } from "#backup/restore/pause";
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { EventService } from "#connectors/events/index";
import { ServerError } from "#core/errors/index";
import { formatAllows } from "#core/records/formats";
import { ENABLE_LINEAGES_RULE, type EventRule } from "#core/state-machine/index";
import type { NodeParts } from "../feature.ts";
import {
  buildWaitsFeatureRule,
  findInvalidFlowMetadata,
  ineffectiveMetadataFindings,
  limitRulesFromMetadata,
  objectRulesFromMetadata,
  rulesFromDocument,
  unmatchedLimitFindings,
} from "../partition-rules.ts";
import type { NodeKafka } from "./kafka.ts";
import { EVENT_RULES_INSPECTOR, type NodeRules } from "./rules.ts";

const DOCUMENT_NAME = "schema/events";
const MS_PER_SECOND = 1_000;
const POLL_MS = 20;
const RULES_WAIT_MS = 10_000;
const REFRESH_PAUSE_MS = 1_000;

type Parts = NodeParts & { rules: NodeRules; kafka: NodeKafka };

export type NodeEventFeature = Awaited<ReturnType<typeof openEvents>>;

/** Opens the feature, and resolves once the node can call the cluster's event destinations. */
export async function openEvents(parts: Parts) {
  const events = new NodeEvents(parts);
  await events.open();
  return {
    routeServices: { events: () => events.service() },
    readEventRules: () => events.readEventRules(),
    close: () => events.close(),
  };
}

/**
 * Loads the event service on demand. It also passes all rules to the partitions, since the rules
 * for events, flow control and objects form one list.
 */
class NodeEvents {
  readonly #parts: Parts;
  #opening: Promise<EventService> | undefined;
  #rules: readonly EventRule[] = [];
  #hasDestinations = false;
  /** The cluster's data format version when the rules were last sent to the partitions. */
  #publishedFormat: number | undefined;
  #isClosed = false;
  readonly #unwatchers: (() => void)[] = [];

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  async open(): Promise<void> {
    const { cluster, host, rules, registry } = this.#parts;
    const unwatch = cluster.metadata.watch(DOCUMENT_NAME, (document) => {
      if (document === undefined) return;
      this.service().catch((error: unknown) => {
        this.#parts.logger.error("Destinations of events cannot be read", { error });
      });
    });
    this.#unwatchers.push(unwatch);
    rules.registry.onChange(() => this.#publishRules());
    // Publish the rules again when the cluster begins to encrypt, since an encrypted cluster has no
    // indexes of objects.
    this.#parts.keys?.onActive(() => this.#publishRules());
    await this.#opening;
    host.rules.refresh = () => this.#refresh();
    this.#publishRules();
    // Publish the rules again when the cluster enables a new data format, which the membership
    // document records.
    const unwatchFormat = cluster.membership.watch(() => {
      if (cluster.format !== this.#publishedFormat) this.#publishRules();
    });
    let published = registry.view().document;
    const unwatchSchema = registry.onChange(({ document }) => {
      if (document !== published) this.#publishRules();
      published = document;
    });
    let releasedCount = this.#parts.released()?.size ?? 0;
    const unwatchPause = cluster.metadata.watch(PAUSE_DOCUMENT, () => {
      const before = releasedCount;
      releasedCount = this.#parts.released()?.size ?? 0;
      if (releasedCount !== before) this.#publishRules();
    });
    this.#unwatchers.push(unwatchFormat, unwatchSchema, unwatchPause);
  }

  service(): Promise<EventService> {
    this.#opening ??= this.#openService();
    return this.#opening;
  }

  /**
   * Reads the latest destinations and rules. Returns undefined if the cluster has never had any.
   */
  async readEventRules() {
    const hasEvents = (await this.#parts.cluster.metadata.getLatest(DOCUMENT_NAME)) !== undefined;
    return hasEvents ? await (await this.service()).read() : undefined;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    for (const unwatch of this.#unwatchers) unwatch();
    // Ignore a failure to open, since the caller that requested the service has received that
    // error.
    const service = await this.#opening?.catch(() => undefined);
    await service?.close();
  }

  async #openService(): Promise<EventService> {
    const { world, logger, metrics, cluster, registry, secrets, kafka, deployments } = this.#parts;
    const { EventService } = await import("#connectors/events/index");
    const { attempts, duration, delay } = metrics.events;
    const service: EventService = new EventService({
      clock: world.clock,
      scheduler: world.scheduler,
      random: world.random,
      logger: logger.child({ component: "events" }),
      documents: this.#parts.documents,
      documentName: DOCUMENT_NAME,
      kafka: kafka.sender,
      format: () => cluster.format,
      connect: (origin) => deployments.connectTo(origin),
      secrets,
      isRegistered: (service) => registry.view().latestRevision(service) !== undefined,
      whenRulesApply: () => this.#whenRulesApply(),
      onChange: (builtIn, rules, destinations) => {
        for (const family of [attempts, duration, delay]) family.retain(destinations);
        deployments.builtIn = service;
        registry.setBuiltIn(builtIn);
        this.#rules = rules;
        this.#hasDestinations = builtIn.length > 0;
        this.#publishRules();
      },
      onAttempt: ({ destination, outcome, durationMs, ageMs }) => {
        attempts.with(destination, outcome).add();
        duration.with(destination).observe(durationMs / MS_PER_SECOND);
        if (outcome === "delivered") delay.with(destination).observe(ageMs / MS_PER_SECOND);
      },
    });
    await service.open();
    return service;
  }

  /**
   * Reads all kinds of rules from the metadata leader, retrying until there is one. Returns false
   * if the node closes first.
   */
  async #refresh(): Promise<boolean> {
    const { rules, registry } = this.#parts;
    while (!this.#isClosed) {
      try {
        await rules.registry.refresh();
        await registry.refresh();
        await this.readEventRules();
        return true;
      } catch {
        await sleep(this.#parts.world.scheduler, REFRESH_PAUSE_MS);
      }
    }
    return false;
  }

  #publishRules(): void {
    const { host, rules, registry, cluster, world, conditions, keys, metrics } = this.#parts;
    const { format } = cluster;
    this.#publishedFormat = format;
    const limits = rulesFromDocument(rules.registry.view(), { format, nowMs: world.clock.nowMs() });
    const declared = limitRulesFromMetadata(rules.registry.view(), registry.view());
    const patterns = [...rules.registry.view().rules, ...declared].map(({ pattern }) => pattern);
    // A limit without a rule counts its refusals under the empty pattern.
    metrics.limits.refusals.retain(["", ...patterns]);
    conditions.replace("METADATA_IGNORED", findInvalidFlowMetadata(registry.view()));
    conditions.replace("METADATA_UNKNOWN", ineffectiveMetadataFindings(registry.view()));
    conditions.replace(
      "LIMIT_UNMATCHED",
      unmatchedLimitFindings(rules.registry.view(), registry.view()),
    );
    const last = this.#needsLineages() ? [ENABLE_LINEAGES_RULE] : [];
    const storesIndex = keys?.encryption.isActive !== true;
    const objects = formatAllows(format, "object-catalogue")
      ? objectRulesFromMetadata(registry.view(), storesIndex, format)
      : [];
    const waits = formatAllows(format, "waits")
      ? [buildWaitsFeatureRule(registry.view(), format, this.#parts.released())]
      : [];
    host.updateRules([...limits, ...declared, ...waits, ...objects, ...this.#rules, ...last]);
  }

  #needsLineages(): boolean {
    return this.#hasDestinations && formatAllows(this.#parts.cluster.format, "lineages");
  }

  async #whenRulesApply(): Promise<void> {
    const { host } = this.#parts;
    const { clock } = this.#parts.world;
    const giveUpAtMs = clock.monotonicMs() + RULES_WAIT_MS;
    const follows = async (partitionId: number): Promise<boolean> => {
      const answer = await host.inspect({
        partitionId,
        name: EVENT_RULES_INSPECTOR,
        request: null,
      });
      return isDeepStrictEqual(answer && decodeJson(answer), decodeJson(encodeJson(this.#rules)));
    };
    for (const partitionId of host.allPartitionIds) {
      while (!(await follows(partitionId))) {
        if (clock.monotonicMs() > giveUpAtMs) {
          const text = `The change is stored, but partition ${partitionId} does not follow it yet`;
          throw new ServerError("PARTITION_UNAVAILABLE", text);
        }
        await sleep(this.#parts.world.scheduler, POLL_MS);
      }
    }
  }
}
