import type { Clock } from "#base/clock";
import type { Logger } from "#base/logger";
import type { Random } from "#base/random";
import type { NodeRpcServiceName } from "#base/service-table";
import type { NodeCallOptions } from "#cluster";
import type { SubscriptionService } from "#connectors/subscriptions/subscription-service";
import type { InvocationView } from "#core/api-types/views";
import type { IndexQuery } from "#core/filter-words/index";
import type { DecryptedContentCaches, InvocationId } from "#core/model/index";
import type { DocumentCopyWaiter } from "#platform/documents/document-copies";
import type { NamedCall, PayloadRules } from "#runtime/calls/named-call";
import type {
  AuditStore,
  ClusterInvocationChanges,
  InspectorClient,
  PartitionClient,
  PartitionScanner,
} from "#runtime/partition/index";
import type {
  RuleRegistry,
  SchemaRegistry,
  ServiceRevision,
  StoredDeployment,
} from "#runtime/schema/index";
import type { AuditRecorder } from "#security/audit/no-audit";
import type { Identity } from "#security/auth/identity";
import type { ClientVisibility } from "#security/permissions/view";
import type { OperatorBoard } from "./board/board.ts";
import type { BulkOperationDirectory } from "./bulk/operation-directory.ts";
import type { PostToDeployment, SendDiscoveryRequest } from "./discovery.ts";
import type { AccessServices } from "./routes/access.ts";
import type { CertificateServices } from "./routes/certificates.ts";
import type { ChangeFeedServices } from "./routes/change-feed.ts";
import type { ContractServices } from "./routes/contracts.ts";
import type { OutgoingEventServices } from "./routes/events.ts";
import type { ObjectListServices } from "./routes/find-objects.ts";
import type { ImportServices } from "./routes/import.ts";
import type { KafkaServices } from "./routes/kafka-clusters.ts";
import type { LimitUsageServices } from "./routes/limit-usage.ts";
import type { ReleaseServices } from "./routes/releases.ts";
import type { RuleServices } from "./routes/rules.ts";
import type { ScopeBudgetServices } from "./routes/scope-budgets.ts";
import type { SigningServices } from "./routes/signed-tokens.ts";
import type { SubscriptionServices } from "./routes/subscriptions.ts";
import type { StreamViewServices } from "./routes/view-streams.ts";
import type { WorkerServices } from "./routes/workers.ts";
import type { FailureCauseTrends } from "./views/cause-trends.ts";
import type { EventStreamLimiter } from "./views/event-stream.ts";
import type { LongPollCache } from "./views/live-responses.ts";
import type { ActivityOverviewService } from "./views/outlook-service.ts";

/** The response of `GET /version`, apart from the API versions. */
export interface VersionInfo {
  /** The Restate version that this server reports. Tools choose their queries by it. */
  readonly version: string;
  /** The version of Stet. */
  readonly ownVersion: string;
  /** The ingress address that is advertised to clients. */
  readonly ingressEndpoint: string;
  readonly ingressRequiresToken: boolean;
  readonly features: Readonly<Record<string, boolean>>;
}

/** The response of `GET /cluster-health`. */
export interface ClusterHealth {
  readonly clusterName: string;
  /** Node ids of the metadata group. */
  readonly metadataMembers: readonly number[];
}

/** The result of a query, in the requested format. */
export interface QueryReply {
  readonly contentType: string;
  readonly chunks: AsyncIterable<Uint8Array>;
  /** The complete result in one buffer, if it is already available and need not be streamed. */
  readonly whole?: Uint8Array;
  /** Frees the memory of a chunk that has been sent. */
  readonly release?: (chunk: Uint8Array) => void;
}

/**
 * Describes the client that runs a SQL query. A route sets only `signal`. The wrapper that enforces
 * access restrictions (`restrictAdminServices`) sets the other fields.
 */
export interface QueryClient {
  /** Identifies the client, so that query slots are shared evenly between clients. */
  readonly client?: string;
  /** Restricts the data that the result may show. Without it, the result may show everything. */
  readonly view?: ClientVisibility;
  /** Cancels the query when the client disconnects. */
  readonly signal?: AbortSignal | undefined;
}

/** Runs SQL over the state of the cluster; implemented by introspection. */
export interface QueryRunner {
  /**
   * Runs one statement.
   *
   * @param format `json`, or `arrow`: an Arrow IPC stream
   * @throws an error with `status` and `message` when the statement is refused
   */
  query(sql: string, format: "json" | "arrow", client: QueryClient): Promise<QueryReply>;
  /**
   * Runs a predefined query across all invocations for the console or the CLI. The result is JSON,
   * as defined in `lists.ts`.
   */
  ask(query: IndexQuery, client?: QueryClient): Promise<Uint8Array>;
  /**
   * Runs a predefined query like `ask`, but returns `undefined` unless the result is available
   * within the timeout. Never starts building the SQL index.
   */
  glance(query: IndexQuery, timeoutMs: number): Promise<Uint8Array | undefined>;
  /** Loads the query engine ahead of an expected query. Never starts building the SQL index. */
  prepare(): void;
}

/** Sends a call under the rules of the ingress; rejects with `ServerError` if it is refused. */
export type SendHandlerCall = (
  call: NamedCall,
  /**
   * The credentials of the call's sender: its secret, and its token's access restrictions. Routes
   * leave this out, and the wrapper `restrictAdminServices` fills it in.
   */
  sender?: Pick<Identity, "secret" | "limits">,
) => Promise<{ readonly invocationId: InvocationId; readonly isNew: boolean }>;

/**
 * Calls a service on the node port of this node or another node, and resolves with the response.
 */
export type CallNodeService = (
  service: NodeRpcServiceName,
  payload: Uint8Array,
  options: NodeCallOptions & { readonly node?: number | undefined },
) => Promise<Uint8Array>;

/**
 * The services that the node provides to the admin API: the common services, plus those of each
 * feature.
 */
export type AllAdminServices = AdminServices &
  AccessServices &
  CertificateServices &
  ChangeFeedServices &
  ContractServices &
  OutgoingEventServices &
  ImportServices &
  KafkaServices &
  LimitUsageServices &
  ScopeBudgetServices &
  ObjectListServices &
  ReleaseServices &
  RuleServices &
  SigningServices &
  StreamViewServices &
  WorkerServices &
  SubscriptionServices & {
    /** The audit log. Without it, the server records no requests. */
    readonly audit?: AuditRecorder | undefined;
  };

/**
 * The dependencies that all admin routes may use. A feature declares additional dependencies with
 * `createRouteBuilder`.
 */
export interface AdminServices {
  readonly registry: SchemaRegistry;
  readonly rules: RuleRegistry;
  readonly board: OperatorBoard;
  /** Returns the storage format that the cluster has enabled. */
  readonly format: () => number;
  readonly copies: DocumentCopyWaiter;
  readonly auditStore: Pick<AuditStore, "lines" | "segments">;
  readonly subscriptions: Pick<SubscriptionService, "list">;
  readonly partitions: PartitionClient;
  readonly sendCall: SendHandlerCall;
  readonly payloadRules: PayloadRules;
  readonly inspection: InspectorClient;
  readonly changes: Pick<ClusterInvocationChanges, "subscribe">;
  /** Caches for data that was read from invocations and objects. */
  readonly caches: DecryptedContentCaches;
  readonly streams: EventStreamLimiter;
  readonly live: Pick<LongPollCache, "answer" | "next">;
  readonly trends: FailureCauseTrends;
  readonly outlook: Pick<ActivityOverviewService, "answer">;
  readonly schedules: PartitionScanner["schedules"];
  readonly operations: BulkOperationDirectory;
  /** The SQL query engine, or undefined on nodes without one. */
  readonly introspection: QueryRunner | undefined;
  /** The timeout of one query, list or search. */
  readonly queryTimeoutMs: number;
  /** The factor by which memory bounds shrink on a small node. The default is 1. */
  readonly memoryScale?: number;
  /** Whether a registration without `apply_rules` sets the declared rules, as in a test server. */
  readonly appliesRulesByDefault?: boolean | undefined;
  readonly discover: SendDiscoveryRequest;
  readonly post: PostToDeployment;
  /**
   * Sends a deployment an unsigned request, and returns a warning unless it is refused. Absent on a
   * node that does not sign its requests.
   */
  readonly signatureWarningsFor?: (
    deployment: StoredDeployment,
  ) => Promise<readonly string[] | undefined>;
  /** Returns the link to an invocation's logs. Absent without `log-link-template`. */
  readonly logLinkOf?: ((run: InvocationView) => string | undefined) | undefined;
  readonly pause: (durationMs: number) => Promise<void>;
  /** Tells the node that deployments have changed. Routes call it after every such change. */
  readonly noteDeploymentChange: () => void;
  /**
   * Waits until the other nodes have this node's version of the registry. Absent without a cluster.
   */
  readonly spreadRegistry?: () => Promise<void>;
  /** Does the same for all of the metadata. */
  readonly spreadMetadata?: () => Promise<void>;
  readonly awaitLimits: RuleServices["awaitLimits"];
  /** The OpenAPI document of a service on the ingress, as a JSON value. */
  readonly openApiOf: (revision: ServiceRevision) => unknown;
  readonly adminOpenApi: () => Promise<unknown>;
  readonly versionInfo: VersionInfo;
  readonly clusterHealth: () => ClusterHealth;
  readonly askService: CallNodeService;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}
