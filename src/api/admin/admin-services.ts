import type { Clock } from "#base/clock";
import type { Logger } from "#base/logger";
import type { Random } from "#base/random";
import type { ServiceName } from "#base/service-table";
import type { NodeCallOptions } from "#cluster";
import type { SubscriptionService } from "#connectors/subscriptions/subscription-service";
import type { Question } from "#core/filter-words/index";
import type { ContentCaches, InvocationId } from "#core/model/index";
import type { DocumentCopies } from "#platform/documents/document-copies";
import type { NamedCall, PayloadRules } from "#runtime/calls/named-call";
import type {
  AuditStore,
  ClusterChanges,
  PartitionClient,
  PartitionInspection,
  PartitionScanner,
} from "#runtime/partition/index";
import type { RuleRegistry, SchemaRegistry, ServiceRevision } from "#runtime/schema/index";
import type { Audit } from "#security/audit/no-audit";
import type { Identity } from "#security/auth/identity";
import type { View } from "#security/permissions/view";
import type { Board } from "./board/board.ts";
import type { OperationDirectory } from "./bulk/operation-directory.ts";
import type { Discover, Post } from "./discovery.ts";
import type { AccessServices } from "./routes/access.ts";
import type { CertificateServices } from "./routes/certificates.ts";
import type { ChangeFeedServices } from "./routes/change-feed.ts";
import type { ContractServices } from "./routes/contracts.ts";
import type { EventServices } from "./routes/events.ts";
import type { ObjectListServices } from "./routes/find-objects.ts";
import type { ImportServices } from "./routes/import.ts";
import type { KafkaServices } from "./routes/kafka-clusters.ts";
import type { LimitUsageServices } from "./routes/limit-usage.ts";
import type { ReleaseServices } from "./routes/releases.ts";
import type { RuleServices } from "./routes/rules.ts";
import type { SigningServices } from "./routes/signed-tokens.ts";
import type { SubscriptionServices } from "./routes/subscriptions.ts";
import type { StreamViewServices } from "./routes/view-streams.ts";
import type { CauseTrends } from "./views/cause-trends.ts";
import type { StreamPlaces } from "./views/event-stream.ts";
import type { LiveAnswers } from "./views/live-answers.ts";
import type { OutlookService } from "./views/outlook-service.ts";

/** What `GET /version` answers, besides the API versions. */
export interface VersionInfo {
  /** Release of the original that tools take this server for; they choose queries by it. */
  readonly version: string;
  /** The version of Stet. */
  readonly ownVersion: string;
  /** Address of the ingress that clients are told. */
  readonly ingressEndpoint: string;
  readonly features: Readonly<Record<string, boolean>>;
}

/** What `GET /cluster-health` answers. */
export interface ClusterHealth {
  readonly clusterName: string;
  /** Node ids of the metadata group. */
  readonly metadataMembers: readonly number[];
}

/** The answer of a query, in the form that the request asked for. */
export interface QueryReply {
  readonly contentType: string;
  readonly chunks: AsyncIterable<Uint8Array>;
  /** The whole answer, if it is ready. */
  readonly whole?: Uint8Array;
  /** Frees the memory of a chunk that has been sent. */
  readonly release?: (chunk: Uint8Array) => void;
}

/** The client of a query. Routes give the signal; `servicesFor` adds the rest. */
export interface Asker {
  /** Clients share the places for requests evenly. */
  readonly client?: string;
  /** What the answer may show; everything when left out. */
  readonly view?: View;
  /** Ends the request when its client has left. */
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
  query(sql: string, format: "json" | "arrow", asker: Asker): Promise<QueryReply>;
  /** Answers what pages and commands ask of all invocations: JSON, as `lists.ts` says. */
  ask(question: Question, asker?: Asker): Promise<Uint8Array>;
  /** As `ask`, if the answer is there in a moment; else undefined. Begins no index. */
  glance(question: Question, patienceMs: number): Promise<Uint8Array | undefined>;
  /** Loads the query engine, since a client is about to ask. Begins no index. */
  prepare(): void;
}

/** Sends a call under the rules of the ingress; rejects with `ServerError` if it is refused. */
export type SendCall = (
  call: NamedCall,
  /** The secret by which the sender was let in, and its limits; `servicesFor` adds them. */
  sender?: Pick<Identity, "secret" | "limits">,
) => Promise<{ readonly invocationId: InvocationId; readonly isNew: boolean }>;

/** Asks a service of the node port of this node, or of another one; resolves with its answer. */
export type AskService = (
  service: ServiceName,
  question: Uint8Array,
  options: NodeCallOptions & { readonly node?: number | undefined },
) => Promise<Uint8Array>;

/** What the node gives to the admin API: the common services, and those of each feature. */
export type AllServices = AdminServices &
  AccessServices &
  CertificateServices &
  ChangeFeedServices &
  ContractServices &
  EventServices &
  ImportServices &
  KafkaServices &
  LimitUsageServices &
  ObjectListServices &
  ReleaseServices &
  RuleServices &
  SigningServices &
  StreamViewServices &
  SubscriptionServices & {
    /** Without it, the server records no requests. */
    readonly audit?: Audit | undefined;
  };

/** The services that all routes may use. A feature declares its own with `routeWith`. */
export interface AdminServices {
  readonly registry: SchemaRegistry;
  readonly rules: RuleRegistry;
  readonly board: Board;
  /** Format that the cluster has released. */
  readonly format: () => number;
  readonly copies: DocumentCopies;
  readonly auditStore: Pick<AuditStore, "lines" | "segments">;
  readonly subscriptions: Pick<SubscriptionService, "list">;
  readonly partitions: PartitionClient;
  readonly sendCall: SendCall;
  readonly payloadRules: PayloadRules;
  readonly inspection: PartitionInspection;
  readonly changes: Pick<ClusterChanges, "subscribe">;
  /** Where to keep what was read of invocations and objects. */
  readonly caches: ContentCaches;
  readonly streams: StreamPlaces;
  readonly live: Pick<LiveAnswers, "answer" | "next">;
  readonly trends: CauseTrends;
  readonly outlook: Pick<OutlookService, "answer">;
  readonly schedules: PartitionScanner["schedules"];
  readonly operations: OperationDirectory;
  /** Undefined on nodes without a query engine. */
  readonly introspection: QueryRunner | undefined;
  /** Time for one query, list or search. */
  readonly queryTimeoutMs: number;
  readonly discover: Discover;
  readonly post: Post;
  readonly pause: (durationMs: number) => Promise<void>;
  /** To be called after every change of deployments. */
  readonly noteDeploymentChange: () => void;
  /** Waits until the other nodes have the registry of this one. Missing without a cluster. */
  readonly spreadRegistry?: () => Promise<void>;
  readonly awaitLimits: RuleServices["awaitLimits"];
  /** The OpenAPI document of a service on the ingress, as a JSON value. */
  readonly openApiOf: (revision: ServiceRevision) => unknown;
  readonly adminOpenApi: () => unknown;
  readonly versionInfo: VersionInfo;
  readonly clusterHealth: () => ClusterHealth;
  readonly askService: AskService;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}
