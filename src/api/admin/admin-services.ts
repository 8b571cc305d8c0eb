import type { ContractService } from "#api/contracts/index";
import type { Clock } from "#base/clock";
import type { Logger } from "#base/logger";
import type { Random } from "#base/random";
import type { Secret } from "#base/secret";
import type { ServiceName } from "#base/service-table";
import type { NodeCallOptions } from "#cluster";
import type { ChangeFeed } from "#connectors/change-feed/change-feed";
import type { EventService } from "#connectors/events/index";
import type { KafkaClusters } from "#connectors/kafka/index";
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
import type { Authenticator } from "#security/auth/identity";
import type { TokenRegistry } from "#security/auth/token-registry";
import type { CertificateService } from "#security/ca/certificate-service";
import type { Oidc } from "#security/oidc/oidc";
import type { View } from "#security/permissions/view";
import type { Board } from "./board/board.ts";
import type { OperationDirectory } from "./bulk/operation-directory.ts";
import type { Discover, Post } from "./discovery.ts";
import type { CauseTrends } from "./views/cause-trends.ts";
import type { StreamPlaces } from "./views/event-stream.ts";
import type { LiveAnswers } from "./views/live-answers.ts";
import type { OutlookService } from "./views/outlook-service.ts";

/** What `GET /version` answers, besides the API versions. */
export interface VersionInfo {
  /** Release of the original that tools take this server for; they choose queries by it. */
  readonly version: string;
  /** Of this server itself. */
  readonly ownVersion: string;
  /** Address of the ingress that clients are told. */
  readonly ingressEndpoint: string | undefined;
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
  /** All of them together, if they are there. */
  readonly whole?: Uint8Array;
  /** Frees the memory of a chunk that has been sent. */
  readonly release?: (chunk: Uint8Array) => void;
}

/** Who asks. Routes give the signal; `servicesFor` adds the rest. */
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
  /** The secret by which the sender was let in; `servicesFor` adds it. */
  accepted?: Secret,
) => Promise<{ readonly invocationId: InvocationId; readonly isNew: boolean }>;

/** Asks a service of the node port of this node, or of another one; resolves with its answer. */
export type AskService = (
  service: ServiceName,
  question: Uint8Array,
  options: NodeCallOptions & { readonly node?: number | undefined },
) => Promise<Uint8Array>;

export interface AdminServices {
  readonly registry: SchemaRegistry;
  readonly rules: RuleRegistry;
  /** Destinations and rules of outgoing events; loaded with the first use. */
  readonly events: () => Promise<EventService>;
  readonly board: Board;
  /** Format that the cluster has released. */
  readonly format: () => number;
  readonly tokens: TokenRegistry;
  readonly copies: DocumentCopies;
  /** Without it, nothing is recorded. */
  readonly audit?: Audit | undefined;
  readonly auditStore: Pick<AuditStore, "lines" | "segments">;
  /** Undefined on nodes that know no identity provider. */
  readonly oidc?: Oidc | undefined;
  /** Ways to prove who asks beside tokens; with any, nobody gets in without proof. */
  readonly authenticators: readonly Authenticator[];
  readonly certificates: CertificateService;
  readonly contracts: ContractService;
  readonly kafkaClusters: KafkaClusters;
  readonly subscriptions: SubscriptionService;
  readonly partitions: PartitionClient;
  readonly sendCall: SendCall;
  readonly payloadRules: PayloadRules;
  readonly inspection: PartitionInspection;
  readonly changes: Pick<ClusterChanges, "subscribe">;
  /** Loads the change feed. */
  readonly changeFeed: () => Promise<ChangeFeed>;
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
