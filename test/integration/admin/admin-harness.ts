import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  type Admin,
  createAdmin,
  type DiscoverResponse,
  type PostToDeployment,
  type QueryRunner,
} from "#api/admin/index";
import { ContractRegistry, ContractService } from "#api/contracts/index";
import type { Clock } from "#base/clock";
import type { Logger } from "#base/logger";
import type { Random } from "#base/random";
import { KafkaClusterRegistry } from "#connectors/kafka/index";
import { SubscriptionRegistry } from "#connectors/subscriptions/subscription-registry";
import { SubscriptionService } from "#connectors/subscriptions/subscription-service";
import { ServerError } from "#core/errors/index";
import type { InvocationId } from "#core/model/index";
import { DecryptedContentCaches } from "#core/model/index";
import { STANDARD_SCHEMA_DEFAULTS } from "#fixtures/schema-defaults";
import { mergeWorkers } from "#node/deployments/worker-list";
import { SecretEncryptor } from "#platform/documents/secret-encryptor";
import type { DocumentStore, StoredDocument } from "#platform/documents/versioned-document";
import { HttpServer } from "#platform/listener/http-server";
import { Listener } from "#platform/listener/listener";
import type { PartitionClient, PartitionReply, PartitionRequest } from "#runtime/partition/index";
import { RuleRegistry, type SchemaDefaults, SchemaRegistry } from "#runtime/schema/index";
import type { AuditRecorder } from "#security/audit/no-audit";
import { TokenRegistry } from "#security/auth/token-registry";
import { AccessFolder } from "#security/ca/access-folder";
import { CertificateService } from "#security/ca/certificate-service";
import type { Oidc } from "#security/oidc/oidc";
import { SigningKeys } from "#security/signing/signing-keys";

const refuseImport = () => Promise.reject(new ServerError("IMPORT_REFUSED", "Not in this test"));
const NO_IMPORTS = {
  status: async () => ({}),
  advance: refuseImport,
  requireCopying: refuseImport,
  store: refuseImport,
  digests: refuseImport,
};

type PostRequest = Parameters<PostToDeployment>[0];

/** Only who adds such a document knows its name. */
const DEPLOYMENT_PREFIX = "schema/deployments/";

/** Documents in memory; every write is seen by every watcher at once. */
export class MemoryDocuments implements DocumentStore {
  readonly #documents = new Map<string, StoredDocument>();
  readonly #watchers = new Map<string, Set<(document: StoredDocument | undefined) => void>>();
  /** Runs before the next write that others may come before. */
  beforePut: (() => Promise<void>) | undefined;

  getLatest(name: string): Promise<StoredDocument | undefined> {
    return Promise.resolve(this.#documents.get(name));
  }

  async get(name: string): Promise<StoredDocument | undefined> {
    return this.#documents.get(name);
  }

  get names(): readonly string[] {
    return [...this.#documents.keys()].sort();
  }

  async list(prefix: string) {
    return this.names.filter((name) => name.startsWith(prefix));
  }

  async delete(name: string, expectedVersion: number): Promise<void> {
    if (this.#documents.get(name)?.version === expectedVersion) this.#documents.delete(name);
  }

  async put(
    name: string,
    contents: Uint8Array,
    expectedVersion: number,
  ): Promise<{ isWritten: boolean; version: number }> {
    if (!name.startsWith(DEPLOYMENT_PREFIX)) {
      const { beforePut } = this;
      this.beforePut = undefined;
      await beforePut?.();
    }
    const version = this.#documents.get(name)?.version ?? 0;
    if (version !== expectedVersion) return { isWritten: false, version };
    const document = { version: version + 1, contents };
    this.#documents.set(name, document);
    for (const callback of this.#watchers.get(name) ?? []) callback(document);
    return { isWritten: true, version: version + 1 };
  }

  watch(name: string, callback: (document: StoredDocument | undefined) => void): () => void {
    const watchers = this.#watchers.get(name) ?? new Set();
    this.#watchers.set(name, watchers.add(callback));
    callback(this.#documents.get(name));
    return () => watchers.delete(callback);
  }
}

/** Partitions that answer what a test tells them to, and remember what they were asked. */
export class FakePartitions implements PartitionClient {
  localBuckets(): undefined {}

  readonly requests: PartitionRequest[] = [];
  readonly partitionKeys: bigint[] = [];
  answer: (request: PartitionRequest) => PartitionReply = () => ({ kind: "not-found" });

  answerByKey: () => PartitionReply = () => ({ kind: "accepted" });

  request(_invocationId: InvocationId, request: PartitionRequest): Promise<PartitionReply> {
    this.requests.push(request);
    return new Promise((resolve) => resolve(this.answer(request)));
  }

  requestByPartitionKey(partitionKey: bigint, request: PartitionRequest): Promise<PartitionReply> {
    this.requests.push(request);
    this.partitionKeys.push(partitionKey);
    return Promise.resolve(this.answerByKey());
  }

  progress(): Promise<undefined> {
    return Promise.resolve(undefined);
  }
}

/** A clock that stands at a moment and moves when it is told to. */
export class FakeClock implements Clock {
  timeMs = Date.UTC(2026, 10, 22, 17, 59, 19, 467);

  nowMs(): number {
    return this.timeMs;
  }

  monotonicMs(): number {
    return this.timeMs;
  }
}

/** Numbers that differ from call to call, the same in every run. */
export class CountingRandom implements Random {
  #count = 0;

  nextBelow(bound: number): number {
    return this.#count++ % bound;
  }

  nextBytes(count: number): Uint8Array {
    const bytes = new Uint8Array(count);
    bytes[count - 1] = ++this.#count;
    return bytes;
  }
}

/** Swallows everything. */
export const SILENT_LOGGER: Logger = {
  error: () => undefined,
  warn: () => undefined,
  info: () => undefined,
  debug: () => undefined,
  child: () => SILENT_LOGGER,
};

/** Manifests by path of the deployment; what is missing answers 404, `{ status }` that status. */
export type Manifests = Record<string, unknown>;

/** A running admin API over fakes. */
export interface AdminHarness {
  readonly admin: Admin;
  readonly port: number;
  readonly registry: SchemaRegistry;
  readonly rules: RuleRegistry;
  readonly documents: MemoryDocuments;
  readonly partitions: FakePartitions;
  readonly clock: FakeClock;
  readonly manifests: Manifests;
  /** Discovery requests so far. */
  readonly discoveries: { uri: string; headers: Record<string, string> }[];
  /** Requests for conversions so far. */
  readonly posts: PostRequest[];
  /** Sends a request and parses the body. */
  call(method: string, path: string, body?: unknown): Promise<HarnessReply>;
  close(): Promise<void>;
}

/** What the admin API answered. */
export interface HarnessReply {
  readonly status: number;
  readonly headers: Headers;
  readonly text: string;
  // biome-ignore lint/suspicious/noExplicitAny: tests look into bodies of many shapes.
  readonly json: any;
}

/** Starts an admin API on a free port. */
export async function startAdmin(
  options: {
    readonly defaults?: SchemaDefaults;
    readonly introspection?: QueryRunner;
    readonly format?: () => number;
    /** The format for rules, and the partitions that do not follow them. */
    readonly rules?: { readonly format: number; readonly behind: readonly number[] };
    readonly discoverError?: () => Error | undefined;
    readonly concurrentRequestsMax?: number;
    readonly audit?: AuditRecorder;
    readonly spreadMetadata?: () => Promise<void>;
    readonly openOidc?: (documents: DocumentStore, clock: Clock) => Promise<Oidc>;
    /** What deployments answer when they are to convert a value; 404 if missing. */
    readonly converted?: DiscoverResponse;
  } = {},
): Promise<AdminHarness> {
  const documents = new MemoryDocuments();
  const partitions = new FakePartitions();
  const clock = new FakeClock();
  const random = new CountingRandom();
  const logger = SILENT_LOGGER;
  const manifests: Manifests = {};
  const discoveries: AdminHarness["discoveries"] = [];
  const posts: PostRequest[] = [];
  const registry = await SchemaRegistry.open({
    documents,
    defaults: options.defaults ?? STANDARD_SCHEMA_DEFAULTS,
    routingHeaders: [],
    clock,
    random,
    logger,
  });
  const format = () => options.rules?.format ?? 3;
  const rules = await RuleRegistry.open({ documents, clock, logger, format });
  const contracts = new ContractService({
    contracts: await ContractRegistry.open({
      documents,
      logger,
      onChange: (all) => registry.setContracts(all),
    }),
    schema: () => registry.view(),
    clock,
  });
  const oidc = await options.openOidc?.(documents, clock);
  const admin = createAdmin({
    queryTimeoutMs: 60_000,
    registry,
    contracts,
    kafkaClusters: await KafkaClusterRegistry.open({ documents, configured: [], clock, logger }),
    tokens: await TokenRegistry.open({ documents, clock, logger }),
    signing: {
      keys: await SigningKeys.open({
        documents,
        secrets: new SecretEncryptor(),
        clock,
        random,
        logger,
      }),
      streams: { write: () => Promise.reject(new Error("No streams are kept here")) },
    },
    copies: { follow: async () => ({ pending: [], notReached: [] }) },
    certificates: new CertificateService({
      folder: new AccessFolder(join(tmpdir(), "stet-admin-without-certificates")),
      clock,
      lifetimeMs: 1,
      nodeName: "node",
      hosts: () => [],
      caFiles: [],
      hasForeignCertificate: true,
    }),
    subscriptions: new SubscriptionService({
      registry: await SubscriptionRegistry.open(documents, "1", logger),
      ...{ clock, random, scheduler: { after: () => ({ cancel: () => undefined }) } },
      schema: () => registry.latest(),
      format: () => 3,
      kindOf: () => Promise.reject(new Error("Nothing is read here")),
      progressOf: () => ({}) as never,
      isHeld: () => false,
      reports: async () => [],
    }),
    caches: new DecryptedContentCaches(),
    changeFeed: () => Promise.reject(new ServerError("CHANGE_FEED_OFF", "The feed is off")),
    ...(options.audit && { audit: options.audit }),
    ...(options.spreadMetadata && { spreadMetadata: options.spreadMetadata }),
    auditStore: { segments: async () => [], lines: async function* () {} },
    rules,
    limitUsage: {
      async *levels() {},
      history: async () => [],
      stalls: async () => [],
      coordinators: undefined as never,
    },
    budgets: { read: async () => [], limitScopes: () => ({ shared: [], scoped: [] }) },
    awaitLimits: async () => options.rules?.behind ?? [],
    documents,
    format: options.format ?? (() => 4),
    events: () => Promise.reject(new Error("No events are sent here")),
    listWorkers: async () => mergeWorkers([]),
    releases: { inspect: async () => ({ silentNodes: [] }) },
    imports: NO_IMPORTS,
    partitions,
    payloadRules: { checkSize: () => undefined, checkInput: () => undefined },
    sendCall: async () => Promise.reject(new Error("Nothing is called here")),
    inspection: {
      allPartitionIds: [0],
      partitionIds: [0],
      partitionOf: () => 0,
      partitionOfKey: () => 0,
      inspect: async () => undefined,
    },
    changes: {
      subscribe: () => ({ hasChanges: false, next: async () => undefined, close: () => undefined }),
    },
    schedules: async function* () {},
    objectLists: { list: () => Promise.reject(new Error("These tests list no objects")) },
    streamService: {
      read: () => Promise.reject(new Error("No stream is read here")),
      write: () => Promise.reject(new Error("No stream is written here")),
    },
    introspection: options.introspection,
    async discover({ uri, headers }) {
      discoveries.push({ uri, headers: Object.fromEntries(headers) });
      const error = options.discoverError?.();
      if (error !== undefined) throw error;
      return respond(manifests[new URL(uri).pathname]);
    },
    post(request) {
      posts.push(request);
      return Promise.resolve(options.converted ?? respond(undefined));
    },
    openApiOf: ({ service }) => ({ openapi: "3.1.0", info: { title: service.name } }),
    versionInfo: {
      version: "1.8.1",
      ownVersion: "0.1.0",
      ingressEndpoint: "http://ingress/",
      ingressRequiresToken: true,
      features: {},
    },
    clusterHealth: () => ({ clusterName: "test", metadataMembers: [1] }),
    askService: () => Promise.reject(new Error("There is no cluster")),
    clock,
    pause: async (durationMs) => {
      clock.timeMs += durationMs;
    },
    random,
    logger,
    concurrentRequestsMax: options.concurrentRequestsMax,
    oidc,
    authenticators: oidc?.authenticators ?? [],
  });
  const listener = new Listener({ port: "admin", servers: new HttpServer(admin.handle) });
  const bound = await listener.listen({ host: "127.0.0.1", port: 0 });
  const port = "port" in bound ? bound.port : 0;
  return {
    admin,
    port,
    registry,
    rules,
    documents,
    partitions,
    clock,
    manifests,
    discoveries,
    posts,
    call: (method, path, body) => call(`http://127.0.0.1:${port}${path}`, method, body),
    async close() {
      await listener.close();
      admin.close();
      registry.close();
      rules.close();
    },
  };
}

function respond(manifest: unknown): DiscoverResponse {
  if (manifest === undefined) {
    return { status: 404, headers: new Map(), body: new TextEncoder().encode("no such path") };
  }
  if (hasStatus(manifest)) {
    return { status: manifest.status, headers: new Map(), body: new Uint8Array() };
  }
  return {
    status: 200,
    headers: new Map([
      ["content-type", "application/vnd.restate.endpointmanifest.v4+json"],
      ["x-restate-server", "mock/1.0"],
    ]),
    body: new TextEncoder().encode(JSON.stringify(manifest)),
  };
}

function hasStatus(manifest: unknown): manifest is { readonly status: number } {
  return typeof manifest === "object" && manifest !== null && "status" in manifest;
}

async function call(url: string, method: string, body: unknown): Promise<HarnessReply> {
  const response = await fetch(url, {
    method,
    redirect: "manual",
    ...(body === undefined
      ? {}
      : {
          headers: { "content-type": "application/json" },
          body: typeof body === "string" ? body : JSON.stringify(body),
        }),
  });
  const text = await response.text();
  const isJson = response.headers.get("content-type") === "application/json";
  const { status, headers } = response;
  return { status, headers, text, json: isJson && text !== "" ? JSON.parse(text) : undefined };
}

/** A manifest with the given services. */
export function manifestOf(services: readonly unknown[], extra: object = {}): unknown {
  return {
    protocolMode: "REQUEST_RESPONSE",
    minProtocolVersion: 5,
    maxProtocolVersion: 6,
    services,
    ...extra,
  };
}
