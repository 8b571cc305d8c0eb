import type { Clock, Scheduler } from "#base/clock";
import type { Logger } from "#base/logger";
import type { Random } from "#base/random";
import type { SecretHeader } from "#base/secret";
import type { DeploymentId } from "#core/model/index";
import type { LocalBucketSource } from "#runtime/calls/call-identity";
import type { FlowFeatures } from "#runtime/calls/scope-checks";
import type { ResolvedDeployment, SchemaView } from "#runtime/schema/index";
import type { AttemptTracer } from "./execution/attempt-tracer.ts";
import type { BuiltInCallParsers } from "./execution/call-resolver.ts";
import type { CrashSuspects } from "./execution/crash-suspects.ts";
import type { ReleaseTrialTracker } from "./execution/release-trial.ts";
import type { RequestIdentitySigner } from "./execution/request-identity.ts";
import type { InvokerObserver } from "./invoker-observer.ts";
import type { InvokerLimits } from "./resource-limits.ts";
import type { Transport } from "./transport/transport.ts";

/** The address of the node's ingress, to which the steps of handlers write their streams. */
export interface IngressAddress {
  /** Returns the URL, if there is one. It does not change once `whenKnown` returns undefined. */
  url(): string | undefined;
  /** Returns a promise while the node has yet to learn the URL. Attempts wait for it. */
  whenKnown(): Promise<void> | undefined;
}

/** Compares this node's failures to reach a deployment with what the other nodes find. */
export interface DeploymentReach {
  noteFailure(id: DeploymentId): void;
  noteSuccess(id: DeploymentId): void;
  /** Probes a deployment until it answers, also where no other node can be asked. */
  watch(id: DeploymentId): void;
  /** Returns `maybe` while the other nodes have yet to answer, and undefined if none is asked. */
  isReachedElsewhere(id: DeploymentId): "yes" | "maybe" | "no" | undefined;
}

export interface InvokerOptions {
  /** Returns the current registry. Called for each attempt and each call that a handler makes. */
  readonly schema: () => SchemaView;
  /** Fetches registrations that other nodes have just made. Never rejects. */
  readonly refreshSchema?: () => Promise<unknown>;
  /** Returns the transport of a deployment. The invoker's owner caches and closes transports. */
  readonly transports: (deployment: ResolvedDeployment) => Transport;
  /** True if a worker's last failure must not quote a message, since the node encrypts. */
  readonly hidesMessages?: boolean;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly random: Random;
  readonly logger: Logger;
  readonly clusterName: string;
  /** Headers for all deployments. A deployment's own header of the same name wins. */
  readonly headers?: readonly SecretHeader[];
  readonly ingress?: IngressAddress;
  /** Returns the token with which a deployment's steps send heartbeats. */
  readonly heartbeatTokenOf?: (id: DeploymentId) => string;
  /** Signs requests; undefined sends no identity headers. */
  readonly identity?: RequestIdentitySigner | undefined;
  readonly limits?: Partial<InvokerLimits>;
  /** Returns the maximum of concurrent attempts of a service, if the service sets one. */
  readonly slotsMaxOf?: (service: string) => number | undefined;
  /** Newest protocol version for invocations that are not pinned yet. */
  readonly protocolVersionMax?: number;
  /** By default, all features are enabled. */
  readonly features?: FlowFeatures;
  /**
   * Parses calls of built-in services. Without it, handlers cannot use streams and signed links.
   */
  readonly builtIn?: BuiltInCallParsers | undefined;
  /**
   * Keeps handlers' calls in partitions that this node leads. If omitted, they go to any partition.
   */
  readonly partitions?: LocalBucketSource;
  /**
   * True if the node calls `reportApplied` whenever a partition has applied a report of events. The
   * invoker then applies backpressure for slow partitions.
   */
  readonly countsAppliedReports?: boolean;
  readonly reach?: DeploymentReach;
  /** True for a while after the process has stood still. Other nodes may lead by then. */
  readonly hasStalled?: () => boolean;
  /** Returns how often the process has stood still so far. */
  readonly countStalls?: () => number;
  readonly observer?: InvokerObserver;
  readonly tracer?: AttemptTracer | undefined;
  /** Counts the outcomes on both sides of running gradual releases. */
  readonly trials?: ReleaseTrialTracker | undefined;
  /** Records which invocation's message was being read when the process crashed. Optional. */
  readonly suspects?: CrashSuspects | undefined;
}
