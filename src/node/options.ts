import type { Logger } from "#base/logger";
import type { ClusterOptions } from "#cluster";
import type { Tracer } from "#connectors/tracing/tracer";
import type { Conditions } from "#core/conditions/condition-table";
import type { ContentCaches } from "#core/model/index";
import type { StetConfiguration } from "#platform/config/index";
import type { Metrics } from "#platform/telemetry/index";
import type { InvokerLimits } from "#runtime/invoker/index";
import type { PartitionHostOptions } from "#runtime/partition/index";
import type { Certificates } from "#security/tls/certificates";
import type { NodeWorld } from "./world.ts";

/** What a node needs from outside. */
export interface NodeOptions {
  readonly configuration: StetConfiguration;
  /** Clocks, disks, network, and what else a machine has. */
  readonly world: NodeWorld;
  readonly logger: Logger;
  readonly metrics: Metrics;
  /** Where components say what is wrong. */
  readonly conditions: Conditions;
  readonly version: string;
  /** With them ports speak TLS, and nodes show each other who they are. */
  readonly certificates?: Certificates | undefined;
  /** The admin port asks who its clients are from the first start on. */
  readonly isProduction?: boolean;
  /** It runs with `--production` or `require-protection`, whether it is protected or not. */
  readonly wantsProtection?: boolean;
  /** Nodes that are lost for good, with the majority of the metadata: this one goes on alone. */
  readonly lostNodes?: readonly number[];
  /** Ends a start that waits for a cluster. */
  readonly signal?: AbortSignal;
  /** Where credentials for AWS may be, and what the query process needs to run. */
  readonly environment?: Readonly<Record<string, string | undefined>>;
  /** The instance metadata service of EC2 may be asked for them; never in a test. */
  readonly mayAskInstance?: boolean;
  readonly tuning?: NodeTuning;
  /** Set by `startNode` if the node exports traces. */
  readonly tracer?: Tracer | undefined;
}

/** The same for the parts of a node that keep opened contents. */
export interface CachingOptions extends NodeOptions {
  readonly caches: ContentCaches;
}

/** Sizes and times that no setting has, for tests that want much to happen in a short time. */
export interface NodeTuning {
  readonly groupLimits?: NonNullable<ClusterOptions["groupLimits"]>;
  readonly timing?: NonNullable<ClusterOptions["timing"]>;
  readonly invoker?: Partial<InvokerLimits>;
  readonly partitions?: Pick<
    PartitionHostOptions,
    "compactionBytes" | "digestIntervalMs" | "onDigestReport"
  >;
}
