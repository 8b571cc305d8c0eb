import type { Clock, Scheduler } from "#base/clock";
import type { Logger } from "#base/logger";
import type { Random } from "#base/random";
import type { Home } from "#runtime/calls/call-identity";
import type { FlowFeatures } from "#runtime/calls/scope-checks";
import type { ResolvedDeployment, SchemaView } from "#runtime/schema/index";
import type { AttemptTracer } from "./attempt-tracer.ts";
import type { BuiltInCalls } from "./call-resolver.ts";
import type { InvokerObserver } from "./invoker-observer.ts";
import type { InvokerLimits } from "./limits.ts";
import type { Trials } from "./release-trial.ts";
import type { RequestIdentity } from "./request-identity.ts";
import type { Suspects } from "./suspects.ts";
import type { Transport } from "./transport/transport.ts";

export interface InvokerOptions {
  /** The registry as it is now; asked at each attempt and each call of a handler. */
  readonly schema: () => SchemaView;
  /** Reads what other nodes have just registered. Never rejects. */
  readonly refreshSchema?: () => Promise<unknown>;
  /** The transport of a deployment; the caller keeps and closes it. */
  readonly transports: (deployment: ResolvedDeployment) => Transport;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly random: Random;
  readonly logger: Logger;
  readonly clusterName: string;
  /** Signs requests; undefined sends no identity headers. */
  readonly identity?: RequestIdentity | undefined;
  readonly limits?: Partial<InvokerLimits>;
  /** Attempts of a service that may run at a time, if it has a limit of its own. */
  readonly slotsMaxOf?: (service: string) => number | undefined;
  /** Newest protocol version for invocations that are not pinned yet. */
  readonly protocolVersionMax?: number;
  /** All on unless switched off. */
  readonly features?: FlowFeatures;
  /** Without it, handlers cannot use streams and links. */
  readonly builtIn?: BuiltInCalls | undefined;
  /** Where calls of handlers go; anywhere if left out. */
  readonly partitions?: Home;
  /** The owner calls `reportApplied` for every report: reading is held back for slow partitions. */
  readonly countsAppliedReports?: boolean;
  readonly observer?: InvokerObserver;
  readonly tracer?: AttemptTracer | undefined;
  /** Counts how the sides of running releases do. */
  readonly trials?: Trials | undefined;
  /** Remembers whose message was read when the process ended; nothing does if undefined. */
  readonly suspects?: Suspects | undefined;
}
