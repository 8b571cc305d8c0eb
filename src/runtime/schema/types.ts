import type { Secret, SecretHeader } from "#base/secret";
import type { HandlerFlow } from "#core/model/flow/flow-metadata";
import type { DeploymentId, HandlerType, ServiceOptions, ServiceType } from "#core/model/index";
import type { ScopeRule } from "#core/model/services/calling-handler";
import type { ReleaseSplit } from "./split.ts";

/** Retry policy of failed attempts, fully resolved. */
export interface RetryPolicy {
  readonly initialIntervalMs: number;
  readonly factor: number;
  readonly maxIntervalMs: number;
  /** The total number of attempts, including the first. Undefined means unlimited. */
  readonly maxAttempts: number | undefined;
  readonly onMaxAttempts: "pause" | "kill";
}

/**
 * One input rule of a handler. The rules are tried in order, and a request must pass one of them.
 */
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
  /** The state keys that the Start message carries. If undefined, it carries the whole state. */
  readonly preloadedStateKeys?: readonly string[] | undefined;
  /**
   * The inactivity timeout as the handler or service has set it. Kept for request-response
   * deployments, whose `inactivityTimeoutMs` is forced to 0 while running steps still get this
   * timeout.
   */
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
  /**
   * The handler's flow-control settings, such as its limit and cost. Undefined unless the handler
   * or its service declares any.
   */
  readonly flow?: HandlerFlow | undefined;
  /**
   * The service's `stet.scope` setting, or undefined if it has none. It applies only once the
   * cluster's storage format allows flow control.
   */
  readonly scopeRule?: ScopeRule | undefined;
  /** True if the service has `stet.scope = "shared"`. It then has no `scopeRule`. */
  readonly isShared?: boolean | undefined;
  /** The job whose `onFailure` this handler is. */
  readonly failureOf?: string | undefined;
  /** The order in which `stet-library` writes the journals of new calls. */
  readonly libraryOrder?: string | undefined;
}

/** The settings for invoking a Lambda function. */
export interface LambdaSettings {
  /** The role that nodes assume for the call. If omitted, they use their own credentials. */
  readonly assumeRoleArn?: Secret | undefined;
  /** The compression that the function's SDK supports, according to discovery. */
  readonly compression?: "zstd" | undefined;
}

/** The settings for the Google ID tokens that requests to a deployment carry. None is a secret. */
export interface GoogleAuthSettings {
  readonly audience: string;
  /** The service account to impersonate. If omitted, the tokens name the node's own account. */
  readonly serviceAccount?: string | undefined;
  /** Set if tokens may go to a public address without TLS. */
  readonly allowsPlaintext?: true | undefined;
}

/** The address and protocol settings of a deployment. */
export interface ResolvedDeployment {
  readonly id: DeploymentId;
  /** Absolute URI, with `***` for its query; or the ARN of a Lambda function. */
  readonly uri: string;
  /** The full URI, if `uri` masks a part of it. Use `revealUri` to get the URI for a request. */
  readonly secretUri?: Secret | undefined;
  /** Set if the deployment is a Lambda function. */
  readonly lambda?: LambdaSettings | undefined;
  /** Set if requests need a Google ID token, as those to a private Cloud Run service do. */
  readonly googleAuth?: GoogleAuthSettings | undefined;
  /**
   * Set if the node serves the deployment itself, without connecting to the URI. It is never
   * stored.
   */
  readonly isBuiltIn?: true;
  readonly httpVersion: "http1" | "h2";
  readonly protocolMode: "bidi-stream" | "request-response";
  readonly minProtocolVersion: number;
  readonly maxProtocolVersion: number;
  /** The header names are in lower case. */
  readonly additionalHeaders: readonly SecretHeader[];
}

/** Reports that a template in a handler's metadata found no value in a call or its result. */
export interface MissingTemplateValue {
  readonly service: string;
  readonly handler: string;
  /** The name of the metadata, such as `stet.group`. */
  readonly metadata: string;
  readonly detail: string;
}

/**
 * The read side of the registry. It is immutable and synchronous. The ingress and the invoker read
 * it on every call.
 */
export interface SchemaView {
  /**
   * Returns a handler of the service's latest revision, or else a handler that only a running
   * release has.
   */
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
  /**
   * Returns the handler names of the service's latest revision and of its running release, or an
   * empty list if the service is unknown.
   */
  handlerNames(service: string): readonly string[];
  deployment(id: DeploymentId): ResolvedDeployment | undefined;
  /**
   * Returns the running release that splits the calls of a handler. The function is undefined while
   * no release is running.
   */
  readonly splitOf?: ((service: string, handler: string) => ReleaseSplit | undefined) | undefined;
  /**
   * Whether all nodes can read the data that flow control stores. If omitted, they are assumed to.
   */
  readonly allowsFlow?: (() => boolean) | undefined;
  /**
   * Whether the cluster's storage format allows the flow-control feature `waits`, such as slot
   * leases for waiting calls. If omitted, it is assumed to.
   */
  readonly allowsWaits?: (() => boolean) | undefined;
  /** Whether all nodes can store the tag of an awakeable id. If omitted, they are assumed to. */
  readonly allowsReruns?: (() => boolean) | undefined;
  /** Whether all nodes can store the tenant of a call. If omitted, they are assumed to. */
  readonly allowsTenants?: (() => boolean) | undefined;
  /** Returns the limits that services name. If omitted, they name none. */
  limitNames?(): LimitNames;
  /** Whether all nodes can store a journal's order. If omitted, they are assumed to. */
  readonly allowsLibraryOrder?: (() => boolean) | undefined;
  /**
   * Called when a metadata template finds no value in a call. It is part of the view so that all
   * code that evaluates templates can reach it.
   */
  readonly onUnreadable?: ((value: MissingTemplateValue) => void) | undefined;
  /** The bounds of the latest revisions, by service. The services of one app share the object. */
  readonly appBounds?: ReadonlyMap<string, AppBound>;
  /** Changes with every change of the registry; caches key on it. */
  readonly version: number;
  /**
   * The view for calls that were accepted before a deployment was removed or a handler was dropped.
   * These calls still find their handler there. If omitted, they use this view.
   */
  readonly forAcceptedCalls?: SchemaView | undefined;
}

/** The most calls that an app takes at a time, unless an operator has a rule with this pattern. */
export interface AppBound {
  readonly pattern: string;
  readonly concurrency: number;
}

/** The first parts of the paths of limits, as far as they cannot be the rules of a scope. */
export interface LimitNames {
  readonly all: ReadonlySet<string>;
  /** The limits whose second part is always the scope of the call. */
  readonly scoped: ReadonlySet<string>;
  /** The limits whose second part is a scope, though some handlers may take it from their input. */
  readonly perTenant: ReadonlySet<string>;
}
