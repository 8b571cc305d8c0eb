import type { Secret } from "#base/secret";
import { apiAudiencesOf, isForMcp } from "./identity-providers-section.ts";
import { INVOKER_MEMORY_BYTES } from "./invoker-section.ts";
import { encodeFolderName } from "./leaf.ts";
import { DEFAULT_PORT_NUMBERS, resolveListener } from "./listener.ts";
import { memoryScaleOf } from "./memory-scale.ts";
import { accessFolderOf } from "./own-certificate.ts";
import { toRequestHeaders } from "./request-headers.ts";
import type { FileValues } from "./schema.ts";

/** The whole configuration, parsed and frozen. Numbers have their units in their names. */
export type StetConfiguration = ReturnType<typeof toConfiguration>;
export type FeatureConfiguration = StetConfiguration["features"];

/**
 * Converts the parsed values of the file, after inheritance between sections, to the configuration
 * object that components use.
 */
export function toConfiguration(values: FileValues, autoThreads = 1, memoryBytes = Infinity) {
  const { threads } = values.worker;
  const threadCount = Math.max(1, threads === "auto" ? autoThreads : threads);
  return freeze({
    node: toNode(values),
    invocation: toInvocation(values),
    features: {
      controlledIdempotentSharding: !values["disable-controlled-idempotent-sharding"],
      vqueues: values["experimental-enable-vqueues"],
      protocolV7: values["experimental-enable-protocol-v7"],
      scopedVirtualObjects: values["experimental-enable-scoped-virtual-objects"],
      uniqueRandomSeeds: values["experimental-enable-unique-random-seeds"],
    },
    ingress: {
      listener: resolveListener(values.ingress, DEFAULT_PORT_NUMBERS.ingress),
      // For this and the following limits, undefined means unlimited.
      concurrentRequestsMax: values.ingress["concurrent-api-requests-limit"],
      connectionsPerClientMax: values.ingress["connections-per-client-limit"],
      requestsPerSecondPerClientMax: values.ingress["requests-per-client-limit"],
      requestsPerSecondPerIdentityMax: values.ingress["requests-per-identity-limit"],
      requestBytesMax: values.ingress["request-size-limit"] ?? messageBytesMax(values),
      requiresTls: values.ingress["require-tls"],
      requiresToken: values.ingress["require-token"] === true,
      isMeantOpen: values.ingress["require-token"] === false,
      mcpOrigins: values.ingress["mcp-origins"] ?? [],
      http2Server: values.ingress.transport,
      dialInSecret: values.ingress["dial-in-secret"],
      dialsInFromLoopback: values.ingress["dial-in-from-loopback"],
      takesIngestion: !values.ingress["ingestion-api"].disable,
      contractsFolder: values.ingress["contracts-dir"],
      kafkaClusters: values.ingress["kafka-clusters"] ?? [],
      http2StreamsMax: values.ingress["http2-max-concurrent-streams"],
      // If undefined, a stopping node delays its shutdown briefly, unless it is the only node.
      shutdownDelayMs: values.ingress["shutdown-delay"],
    },
    admin: toAdmin(values),
    streams: toStreams(values),
    audit: {
      // If undefined, auditing starts as soon as the cluster has tokens or another means of
      // authentication.
      isEnabled: values.audit.enable,
      includesCalls: values.audit["include-calls"],
      retentionMs: values.audit.retention,
      bytesMax: values.audit["max-size"],
    },
    worker: {
      // The number of nodes that this machine runs, each in a separate process.
      threadCount,
      // The factor for the memory bounds of each of these nodes.
      memoryScale: memoryScaleOf(memoryBytes / threadCount),
      cleanupIntervalMs: values.worker["cleanup-interval"],
      scanBytesPerSecond: values.worker["background-scan-rate"],
    },
    snapshots: toSnapshots(values),
    backup: toBackup(values),
    invoker: toInvoker(values, memoryScaleOf(memoryBytes)),
    raft: toRaft(values),
    telemetry: toTelemetry(values),
    tracing: toTracing(values),
    tls: toTls(values),
    identityProviders: toIdentityProviders(values),
    encryption: {
      masterKeyFile: values.encryption["master-key-file"],
      masterKeyCommand: values.encryption["master-key-command"],
      previousMasterKeyFile: values.encryption["previous-master-key-file"],
      compresses: values.encryption.compress,
    },
    messageBytesMax: messageBytesMax(values),
  });
}

function toStreams({ streams: values }: FileValues) {
  const address = values["bind-address"];
  return {
    listener:
      address === undefined
        ? undefined
        : resolveListener({ "bind-address": address, "listen-mode": "tcp" }, 0),
    advertisedAddress: values["advertised-address"],
    readersMax: values["max-readers"],
    longPollMs: values["long-poll-timeout"],
    appendBytesMax: values["max-append-size"],
    bounds: {
      bytesMax: values["max-stream-size"],
      producersMax: values["max-producers"],
      retentionMs: Math.ceil(values.retention),
    },
  };
}

function toAdmin(values: FileValues) {
  return {
    listener: resolveListener(values.admin, DEFAULT_PORT_NUMBERS.admin),
    concurrentRequestsMax: values.admin["concurrent-api-requests-limit"],
    requestsPerSecondPerIdentityMax: values.admin["requests-per-identity-limit"],
    requiresTls: values.admin["require-tls"] ?? false,
    certificateRoles: values.admin["certificate-roles"],
    allowedOrigins: values.admin["allowed-origins"],
    webUiEnabled: !values.admin["disable-web-ui"],
    searchesPayloads: !values.admin["disable-payload-search"],
    prebuildsSqlIndex: values.admin["prebuild-sql-index"],
    deploymentRoutingHeaders: values.admin["deployment-routing-headers"],
    queryMemoryBytesMax: values.admin["query-engine"]["memory-size"],
    sqlIndexBytesMax: values.admin["query-engine"]["index-memory-size"],
    queryTimeoutMs: values.admin["query-engine"].timeout,
  };
}

function toTls(values: FileValues) {
  return {
    mode: values.tls.mode ?? "off",
    certFile: values.tls["cert-file"] ?? "",
    keyFile: values.tls["key-file"] ?? "",
    caFiles: values.tls["ca-files"],
    requiresCertificate: values.tls["require-client-auth"] ?? false,
    allowedNames: {
      nodes: values.tls["allowed-subject-names"],
      tools: values.tls["allowed-tool-names"],
    },
    toolRoles: values.tls["tool-roles"],
    refreshIntervalMs: values.tls["refresh-interval"],
    lifetimeMs: values.tls["certificate-lifetime"],
    accessFolder: accessFolderOf(values),
    joinToken: values["join-token"],
    // If undefined, the node may start with unauthenticated ports. With --production, it reports
    // those ports as a problem.
    isProtectionRequired: values["require-protection"],
  };
}

function toTelemetry(values: FileValues) {
  return {
    logFilter: values["log-filter"],
    logFormat: values["log-format"],
    ansiCodes: !values["log-disable-ansi-codes"],
    logLinkTemplate: values["log-link-template"],
    metricsEnabled: !values["disable-prometheus"],
    metricsRequireToken: values["metrics-require-token"],
  };
}

function toTracing(values: FileValues) {
  return {
    endpoint: values["tracing-services-endpoint"] ?? values["tracing-endpoint"],
    headers: values["tracing-headers"],
    sampleRatio: values["tracing-sample-ratio"],
    linkTemplate: values["tracing-link-template"],
  };
}

function toIdentityProviders({ "identity-providers": providers }: FileValues) {
  return Object.entries(providers).map(([name, provider]) => {
    const clientId = provider["client-id"];
    return {
      name,
      title: provider.title ?? name,
      issuer: provider.issuer ?? "",
      audiences: apiAudiencesOf(provider.audiences, clientId),
      audienceClaim: provider["audience-claim"],
      requiredClaims: provider["required-claims"],
      clientId,
      clientSecret: provider["client-secret"],
      clientSecretFile: provider["client-secret-file"],
      clientAuthMethod: provider["client-auth-method"],
      scopes: [...new Set(["openid", ...(provider.scopes ?? ["profile", "email"])])],
      sessionMs: provider["session-lifetime"] ?? 12 * 3_600_000,
      nameClaim: provider["name-claim"] ?? "email",
      roleClaim: provider["role-claim"] ?? "groups",
      roles: provider.roles ?? {},
      mcp: isForMcp(provider) ? toMcpProvider(provider) : undefined,
    };
  });
}

function toMcpProvider(provider: FileValues["identity-providers"][string]) {
  const resource = provider["mcp-resource"];
  return {
    audiences: [provider["mcp-audiences"] ?? [], resource ?? []].flat(),
    scopes: provider["mcp-scopes"] ?? [],
    resource,
    authorizationServer: provider["mcp-authorization-server"],
    tokenInfoUrl: provider["mcp-token-info"],
  };
}

function messageBytesMax(values: FileValues): number {
  return values.networking["message-size-limit"];
}

function toNode(values: FileValues) {
  return {
    roles: [...new Set(values.roles)],
    nodeName: values["node-name"] ?? "localhost",
    // Name of the first node of this machine, if it runs several.
    machine: undefined as string | undefined,
    forceNodeId: values["force-node-id"],
    clusterName: values["cluster-name"],
    location: values.location,
    baseFolder: values["base-dir"],
    // The node's own folder is `<baseFolder>/<folderName>`.
    folderName: encodeFolderName(values["node-name"] ?? "localhost"),
    // If undefined, the nodes that can reach each other choose which of them creates the cluster.
    autoProvision: values["auto-provision"],
    seedAddresses: values["metadata-client"].addresses,
    defaultPartitionCount: values["default-num-partitions"],
    defaultReplication: values["default-replication"],
    initializationTimeoutMs: values["initialization-timeout"],
    shutdownTimeoutMs: values["shutdown-timeout"],
    // Earlier versions ignored this key, so a value that allows no connection must not be refused.
    connectTimeoutMs: Math.max(values.networking["connect-timeout"], 100),
    listener: resolveListener(values, DEFAULT_PORT_NUMBERS.node),
  };
}

function toInvocation(values: FileValues) {
  const policy = values["default-retry-policy"];
  const attemptsMax = policy["max-attempts"];
  return {
    retryPolicy: {
      initialIntervalMs: policy["initial-interval"],
      exponentiationFactor: policy["exponentiation-factor"],
      maxIntervalMs: policy["max-interval"],
      attemptsMax: Number.isFinite(attemptsMax) ? attemptsMax : undefined,
      onMaxAttempts: policy["on-max-attempts"],
    },
    retryAttemptsClamp: values["max-retry-policy-max-attempts"],
    serviceOptions: {
      journalRetentionMs: values["default-journal-retention"],
      idempotencyRetentionMs: values["default-idempotency-retention"],
      workflowCompletionRetentionMs: values["default-workflow-completion-retention"],
      inactivityTimeoutMs: values.worker.invoker["inactivity-timeout"],
      abortTimeoutMs: values.worker.invoker["abort-timeout"],
    },
    optionMaxima: {
      journalRetentionMs: values["max-journal-retention"],
      idempotencyRetentionMs: values["max-idempotency-retention"],
      workflowCompletionRetentionMs: values["max-workflow-completion-retention"],
    },
  };
}

function toSnapshots({ worker: { snapshots } }: FileValues) {
  const restoreAt = snapshots["restore-at"];
  return {
    destination: snapshots.destination,
    snapshotIntervalMs: snapshots["snapshot-interval"],
    snapshotIntervalRecords: snapshots["snapshot-interval-num-records"],
    retainedCount: snapshots["num-retained"],
    exportConcurrencyMax: snapshots["export-concurrency-limit"],
    objectStoreRetry: toRequestRetry(snapshots["object-store-retry-policy"]),
    restore: snapshots.restore,
    restoreFrom: snapshots["restore-from"],
    restoreBackup: snapshots["restore-backup"],
    restoreAtMs: restoreAt === undefined ? undefined : Date.parse(restoreAt),
    restorePartitions: snapshots["restore-partitions"],
    ...toBucket(snapshots),
    ...toEncryption(snapshots),
  };
}

function toBackup({ backup, worker }: FileValues) {
  const access = toBucket(backup);
  const own = { ...access, ...toEncryption(backup) };
  return {
    destination: backup.destination,
    intervalMs: backup.interval || undefined,
    archiveIntervalMs: backup.continuous ? backup["archive-interval"] : undefined,
    keptCount: backup["keep-last"],
    keptMs: backup["keep-for"],
    // Take all bucket access settings from `[backup]`, or else all from `[worker.snapshots]`, so
    // that one store's key is never sent to the other's endpoint.
    ...(Object.values(access).some(Boolean) ? access : toBucket(worker.snapshots)),
    // Inherit the encryption settings from `[worker.snapshots]` independently of the access
    // settings, so that setting only encryption in `[backup]` does not change the backups'
    // endpoint.
    ...toEncryption(Object.values(own).some(Boolean) ? backup : worker.snapshots),
  };
}

type BucketSection = FileValues["backup"] | FileValues["worker"]["snapshots"];

function toBucket(section: BucketSection) {
  return {
    awsProfile: section["aws-profile"],
    awsRegion: section["aws-region"],
    awsAccessKeyId: section["aws-access-key-id"],
    awsSecretAccessKey: section["aws-secret-access-key"],
    awsSessionToken: section["aws-session-token"],
    awsEndpointUrl: section["aws-endpoint-url"],
    awsAllowHttp: section["aws-allow-http"],
  };
}

function toEncryption(section: BucketSection) {
  return {
    awsEncryption: section["aws-server-side-encryption"],
    awsKmsKeyId: section["aws-sse-kms-key-id"],
  };
}

function toRequestRetry(policy: FileValues["worker"]["snapshots"]["object-store-retry-policy"]) {
  const { type } = policy;
  const isFixed = type === "fixed-delay";
  const initialIntervalMs = (isFixed ? policy.interval : undefined) ?? policy["initial-interval"];
  return {
    initialIntervalMs,
    factor: isFixed ? 1 : policy.factor,
    intervalMsMax: isFixed ? initialIntervalMs : policy["max-interval"],
    attemptsMax: type === "none" ? 1 : policy["max-attempts"],
  };
}

function toInvoker(values: FileValues, memoryScale: number) {
  const { invoker } = values.worker;
  const isDefaultMemory = invoker["memory-limit"] === INVOKER_MEMORY_BYTES;
  const messageLimit = invoker["message-size-limit"] ?? messageBytesMax(values);
  return {
    transport: invoker.transport,
    concurrentAttemptsMax: invoker["concurrent-invocations-limit"],
    messageBytesMax: messageLimit,
    eagerStateBytesMax: invoker["eager-state-size-limit"] ?? messageLimit,
    memoryBytesMax: Math.floor(invoker["memory-limit"] * (isDefaultMemory ? memoryScale : 1)),
    awaitedFutureDepthMax: invoker["max-awaited-future-depth"],
    connectTimeoutMs: invoker["connect-timeout"],
    // An interval of 0 disables HTTP/2 keep-alive pings.
    keepAliveIntervalMs: invoker["http2-keep-alive-interval"],
    keepAliveTimeoutMs: invoker["http2-keep-alive-timeout"],
    streamsPerConnectionMax: invoker["http2-streams-per-connection-limit"],
    // 0 keeps idle connections open forever.
    idleConnectionTimeoutMs: invoker["http2-idle-connection-timeout"],
    connectionAgeMsMax: invoker["http2-max-connection-age"],
    streamWindowBytes: invoker["http2-initial-stream-window-size"],
    connectionWindowBytes: invoker["http2-initial-connection-window-size"],
    requests: toRequestHeaders(invoker["additional-request-headers"], values["cluster-name"]),
    requestIdentityKeyFile: invoker["request-identity-private-key-pem-file"],
    requestIdentityExpirationMs: invoker["request-identity-expiration"],
    httpProxy: invoker["http-proxy"],
    httpsProxy: invoker["https-proxy"],
    noProxy: invoker["no-proxy"],
    allowedAddresses: invoker["allowed-addresses"],
    forbiddenAddresses: invoker["forbidden-addresses"],
    awsProfile: invoker["aws-profile"],
    awsExternalId: invoker["aws-assume-role-external-id"],
    compressionThresholdBytes: invoker["request-compression-threshold"],
  };
}

function toRaft({ raft }: FileValues) {
  return {
    tickIntervalMs: raft["tick-interval"],
    electionTicks: raft["election-ticks"],
    heartbeatTicks: raft["heartbeat-ticks"],
    logSegmentBytes: raft["log-segment-size"],
    // An interval of 0 turns off the balancing of leaders across nodes.
    leaderBalanceIntervalMs: raft["leader-balance-interval"],
    drainTimeoutMs: raft["drain-timeout"],
    replicaDeadAfterMs: raft["replica-dead-after"],
  };
}

function freeze<T extends object>(value: T): Frozen<T> {
  for (const child of Object.values(value)) {
    if (typeof child === "object" && child !== null) freeze(child);
  }
  return Object.freeze(value) as Frozen<T>;
}

type Frozen<T> = {
  readonly [Key in keyof T]: T[Key] extends Secret
    ? Secret
    : T[Key] extends object
      ? Frozen<T[Key]>
      : T[Key];
};
