import type { Secret, SecretHeader } from "#base/secret";
import type { ScopeRule } from "#core/model/calling-handler";
import type { HandlerFlow } from "#core/model/flow-metadata";
import type { DeploymentId, HandlerType, ServiceOptions, ServiceType } from "#core/model/index";
import type { Split } from "./split.ts";

/** Retry policy of failed attempts, fully resolved. */
export interface RetryPolicy {
  readonly initialIntervalMs: number;
  readonly factor: number;
  readonly maxIntervalMs: number;
  /** Attempts in total, the first included; undefined is unlimited. */
  readonly maxAttempts: number | undefined;
  readonly onMaxAttempts: "pause" | "kill";
}

/** One input rule of a handler, tried in order: one has to pass. */
export type InputRule =
  | { readonly kind: "nothing" }
  | {
      readonly kind: "content-type";
      readonly contentType: string;
      readonly bodyRequired: boolean;
    };

/** Content type that the ingress sets on a result. */
export interface OutputRule {
  readonly contentType: string | undefined;
  readonly setContentTypeIfEmpty: boolean;
}

/** Options of a handler with service values and server defaults applied. */
export interface HandlerOptions extends ServiceOptions {
  /** Keys of the state that go with Start; undefined: the whole state. */
  readonly preloadedStateKeys?: readonly string[] | undefined;
  /** Without a stream, `inactivityTimeoutMs` is 0; steps still get what the service has set. */
  readonly ownInactivityTimeoutMs?: number | undefined;
  readonly retryPolicy: RetryPolicy;
}

/** A handler of the latest (or a deployment's) revision of a service. */
export interface ResolvedHandler {
  readonly service: string;
  readonly serviceType: ServiceType;
  readonly handler: string;
  readonly handlerType: HandlerType;
  readonly deploymentId: DeploymentId;
  readonly revision: number;
  readonly options: HandlerOptions;
  readonly inputRules: readonly InputRule[];
  readonly output: OutputRule;
  /** Undefined unless it or its service says something about flow control. */
  readonly flow?: HandlerFlow | undefined;
  /** Undefined unless its service has `stet.scope`. It applies only where flow control does. */
  readonly scopeRule?: ScopeRule | undefined;
}

/** How a Lambda function is called. */
export interface LambdaSettings {
  /** The role that nodes assume for the call; without it, they call as themselves. */
  readonly assumeRoleArn?: Secret | undefined;
  /** What its SDK can read, as discovery has said. */
  readonly compression?: "zstd" | undefined;
}

/** Where and how a deployment is reached. */
export interface ResolvedDeployment {
  readonly id: DeploymentId;
  /** Absolute URI, with `***` for its query; or the ARN of a Lambda function. */
  readonly uri: string;
  /** The whole URI, if `uri` hides a part of it. Requests take `revealUri`. */
  readonly secretUri?: Secret | undefined;
  /** Present if it is a Lambda function. */
  readonly lambda?: LambdaSettings | undefined;
  /** The node serves it itself, and no connection leads to the URI. Never stored. */
  readonly isBuiltIn?: true;
  readonly httpVersion: "http1" | "h2";
  readonly protocolMode: "bidi-stream" | "request-response";
  readonly minProtocolVersion: number;
  readonly maxProtocolVersion: number;
  /** Names in lower case. */
  readonly additionalHeaders: readonly SecretHeader[];
}

/** A template in the metadata of a handler has found no value in a call or its result. */
export interface UnreadableValue {
  readonly service: string;
  readonly handler: string;
  /** The name of the metadata, such as `stet.group`. */
  readonly metadata: string;
  readonly detail: string;
}

/**
 * Read side of the registry: immutable between changes, answers at once.
 * Ingress and invoker read it on every call.
 */
export interface SchemaView {
  /** Handler on the latest revision of the service. */
  resolveHandler(service: string, handler: string): ResolvedHandler | undefined;
  /** Handler as the given deployment registered it (with its current options). */
  resolvePinnedHandler(
    deploymentId: DeploymentId,
    service: string,
    handler: string,
  ): ResolvedHandler | undefined;
  /** Type of the latest revision; undefined if the service is unknown. */
  serviceType(service: string): "service" | "virtual-object" | "workflow" | undefined;
  serviceNames(): readonly string[];
  /** Handlers on the latest revision of the service; none if it is unknown. */
  handlerNames(service: string): readonly string[];
  deployment(id: DeploymentId): ResolvedDeployment | undefined;
  /** The running release that shares the calls of a handler. Absent while none is running. */
  readonly splitOf?: ((service: string, handler: string) => Split | undefined) | undefined;
  /** Whether all nodes can read what flow control stores; absent where they always can. */
  readonly allowsFlow?: (() => boolean) | undefined;
  /** The same for the feature `waits`. */
  readonly allowsWaits?: (() => boolean) | undefined;
  /** It comes with the templates, so that no way in can read them without reporting. */
  readonly onUnreadable?: ((value: UnreadableValue) => void) | undefined;
  /** Changes with every change of the registry; caches key on it. */
  readonly version: number;
  /**
   * What calls see that were accepted before a deployment was removed, or a handler dropped: they
   * still find it. Absent where nothing was; then this view is theirs too.
   */
  readonly forAcceptedCalls?: SchemaView | undefined;
}
