import type { ContractRegistry } from "#api/contracts/index";
import type { ByteBudget } from "#async/byte-budget";
import type { Clock, Scheduler } from "#base/clock";
import type { Random } from "#base/random";
import type { ChangeFeed } from "#connectors/change-feed/change-feed";
import type { ServerError } from "#core/errors/index";
import type { LinkedWait } from "#core/model/index";
import type { ConnectionInfo } from "#platform/listener/connection-info";
import type { IngressResponse } from "#platform/listener/server-exchange";
import type { ResponseGuard, StreamedResponse } from "#platform/listener/streamed-response";
import type { BudgetSource } from "#runtime/calls/budget-source";
import type { CallTracer } from "#runtime/calls/call-tracer";
import type { HandlerCache } from "#runtime/calls/handler-cache";
import type { FlowFeatures } from "#runtime/calls/scope-checks";
import type { ObjectLister } from "#runtime/objects/object-lists";
import type { AdmissionControl, PartitionClient } from "#runtime/partition/index";
import type { LinkStatus, LinkStatusRequest } from "#runtime/partition/inspection/link-query";
import type { LinkSearch } from "#runtime/partition/inspection/link-search";
import type { RegisteredTool } from "#runtime/schema/tools";
import type { RecordGatePartitions } from "#runtime/submit/record-gate";
import type { AuditRecorder } from "#security/audit/no-audit";
import type { Authorizer } from "#security/auth/authorizer";
import type { EndUser } from "#security/auth/end-user";
import type { FindProviderToken } from "#security/auth/without-credentials";
import type { ProviderSettings } from "#security/oidc/provider-settings";
import type { TokenRestrictions } from "#security/permissions/token-restrictions";
import type { SigningKeys } from "#security/signing/signing-keys";
import type { IngressRequest } from "./ingress-request.ts";
import type { KnownLeaders } from "./leaders-header.ts";

/**
 * Accepts connections from handler processes that dial in to Stet, instead of Stet connecting to
 * them.
 */
export interface DialInService {
  /** Returns the reason to refuse a process that dials in, or undefined if it is allowed. */
  findProblem(secret: string | undefined, connection: ConnectionInfo): string | undefined;
  /**
   * Sends one of Stet's requests to a handler process, over a stream that the process opened. The
   * directions are thus reversed: `answers` holds the incoming parts of the handler's response, and
   * the result yields the parts of the request.
   */
  carry(
    info: {
      readonly name: string;
      readonly process: string;
      readonly stream: string | undefined;
    },
    answers: AsyncIterator<Uint8Array>,
    signal: AbortSignal,
    setGuard: (guard: ResponseGuard) => void,
  ): AsyncIterable<Uint8Array>;
  /**
   * Receives one numbered piece of a dialed-in handler's response, which the handler's process
   * sends as a separate request.
   */
  takePiece(
    info: { readonly stream: string; readonly number: number },
    parts: AsyncIterator<Uint8Array>,
  ): AsyncIterable<Uint8Array>;
  /** Streams the list of nodes: first the current list, then a new list after every change. */
  follow(signal: AbortSignal): AsyncIterable<Uint8Array>;
  readonly nodeId: number;
  /** Called once the ingress is listening, with the URL at which other machines reach it. */
  advertise(url: string): void;
  /**
   * Stops accepting handler processes that dial in. Those that are waiting for work reconnect to
   * other nodes.
   */
  retire(): void;
}

/** Finds contracts by the name of their protobuf service. */
export type ContractSource = Pick<ContractRegistry, "find" | "all">;

/** Dependencies of the route for signed links, apart from the partitions. */
export interface SignedLinkServices {
  readonly keys: Pick<SigningKeys, "verify">;
  /** Records refused requests to signed links in the audit log, even if calls are not audited. */
  readonly audit: Pick<AuditRecorder, "refuse">;
  inspect(request: LinkStatusRequest): Promise<LinkStatus>;
  search(wait: LinkedWait): Promise<LinkSearch>;
}

/** Dependencies and settings of the MCP route, apart from those of all calls. */
export interface McpServices {
  tools(): ReadonlyMap<string, RegisteredTool>;
  readonly keys: Pick<SigningKeys, "textSigner">;
  readonly scheduler: Scheduler;
  /** The origins of the web pages that may use tools. */
  readonly origins: readonly string[];
  readonly providers: readonly Pick<ProviderSettings, "issuer" | "roles" | "mcp">[];
  readonly spellIssuer?: ((issuer: string) => Promise<string>) | undefined;
  /** Whether all nodes have the format of a kind of idempotency keys. */
  allows(feature: "normalized-tool-keys" | "extended-tool-keys"): boolean;
  /** Returns the address at which clients reach the ingress, without a trailing slash. */
  ingressUrl(): string;
}

/**
 * The dependencies and settings that the ingress passes to every route. For a request with a
 * restricted token, `partitions` and `limits` are specific to that token.
 */
export interface RouteEnvironment {
  readonly handlers: HandlerCache;
  /**
   * Waits until `handlers` has every registered service. Resolves to false if the node cannot
   * confirm that.
   */
  readonly catchUp?: (() => Promise<boolean>) | undefined;
  readonly partitions: PartitionClient;
  /**
   * The client that queries partition leaders to validate ingested records and late retries. It is
   * not restricted by the request's token.
   */
  readonly leaders: RecordGatePartitions;
  readonly knownLeaders?: KnownLeaders | undefined;
  /** Paces new calls. Without it, every call starts immediately. */
  readonly admission?: AdmissionControl | undefined;
  readonly random: Random;
  readonly clock: Clock;
  readonly features: FlowFeatures;
  /** True if Restate's integrations may push records. */
  readonly takesIngestion: boolean;
  readonly dialIns: DialInService | undefined;
  /** Returns the change feed. The first call loads it. */
  readonly changeFeed?: (() => Promise<ChangeFeed>) | undefined;
  /** The protobuf contracts that users have registered for their services. */
  readonly contracts: ContractSource | undefined;
  readonly links?: SignedLinkServices | undefined;
  /** Signs the tokens of end users, once all nodes know them (`isAllowed`). */
  readonly userTokens?:
    | { readonly keys: Pick<SigningKeys, "sign">; isAllowed(): boolean }
    | undefined;
  readonly mcp?: McpServices | undefined;
  readonly objects?:
    | { readonly lists: Pick<ObjectLister, "list">; isPublic(service: string): boolean }
    | undefined;
  readonly budgets?: BudgetSource | undefined;
  /** Maximum size of a request body, before and after decompression. */
  readonly requestBytesMax: number;
  /**
   * Returns the byte budget for a request body that is being received. All connections of the port
   * share it.
   */
  readonly bodyBudgetOf: (target: string) => ByteBudget;
  /**
   * Aborts when the node is about to stop, so that clients of endless streams reconnect to another
   * node.
   */
  readonly stopping: AbortSignal;
  /** Checks the token of each request. If it is undefined, anyone may call. */
  readonly authorizer: Authorizer | undefined;
  /**
   * Finds a token from the identity provider in an `authorization` header. Undefined on nodes
   * without an identity provider.
   */
  readonly findProviderToken?: FindProviderToken | undefined;
  /** The restrictions of the request's token, which the `partitions` client enforces. */
  readonly limits: TokenRestrictions | undefined;
  /** Set if the request has only the rights of an end user, which `partitions` enforces too. */
  readonly endUser?: EndUser | undefined;
  /** Called when a request violates the token's restrictions. */
  readonly onOutside?: (() => void) | undefined;
  /** Traces calls. Undefined unless the node exports traces. */
  readonly tracer?: CallTracer | undefined;
  /**
   * Returns the error for a scope that no longer accepts calls, or undefined if the scope accepts
   * them.
   */
  readonly problemOfScope?: ((scope: string | undefined) => ServerError | undefined) | undefined;
  /**
   * Writes authorized requests to the audit log; the change feed uses `feedAudit` instead. If this
   * is undefined, only refused requests are audited.
   */
  readonly audit: AuditRecorder | undefined;
  /** Records readers of the change feed, with or without an authorizer. */
  readonly feedAudit?: AuditRecorder | undefined;
}

/** A response that is either complete or streamed. */
export type RouteResponse = IngressResponse | StreamedResponse;

/**
 * The response of a route, or a promise of it. To refuse a request, a route throws or rejects with
 * an `IngressError`.
 */
export type RouteResponseOrPromise = RouteResponse | Promise<RouteResponse>;

/** Handles the requests for one family of paths. */
export type Route = (
  request: IngressRequest,
  environment: RouteEnvironment,
) => RouteResponseOrPromise;
