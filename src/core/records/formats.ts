/**
 * Features that nodes may use only once every node can read their data, each with the first cluster
 * format that allows it. `stet cluster finish-upgrade` raises the cluster's format to the
 * `FORMAT_VERSION` of the data directory. Until then, nodes can roll back to the previous version.
 */
const FIRST_FORMATS = {
  /**
   * Log records store a large value only once, instead of in both its wire form and its decoded
   * form.
   */
  "values-once": 3,
  /**
   * Each failed attempt has an event in the journal, and ended invocations say whether they were
   * cancelled.
   */
  "event-notes": 3,
  /** A client that changes an object's state can wait for the outcome. */
  "awaited-patches": 3,
  schedules: 3,
  "paused-queues": 3,
  /** Clients can use the promises of workflows. */
  "outside-promises": 3,
  /**
   * The partition store keeps derived rows in addition to its tables. A node of the previous
   * version would let them go stale.
   */
  "side-notes": 3,
  /** Log records identify the client request that created an invocation. */
  submissions: 4,
  /** A pause lets a running step deliver its result. */
  "pauses-after-steps": 4,
  /**
   * Changing a schedule never drops a due call or causes an extra one. Log records that are applied
   * under this rule have `isStrict`.
   */
  "strict-schedules": 4,
  /** Concurrency rules are stored in a separate row. */
  "own-rules": 4,
  /** An invocation that has ended keeps a short journal in its own row. */
  "ended-journals": 4,
  /** User contents are encrypted. */
  "sealed-contents": 4,
  /** Each deployment is stored in a separate metadata document. */
  "deployment-documents": 4,
  /** Subscriptions turn records of other systems into calls. */
  subscriptions: 4,
  /** One partition stores the audit log of the cluster. */
  "audit-log": 4,
  /** Partitions keep their changes for the change feed. */
  "change-feed": 4,
  /** The address of a deployment may be the ARN of a Lambda function. */
  "lambda-deployments": 4,
  /** Each call that a handler makes has its own trace context, and contexts have a `tracestate`. */
  "trace-contexts": 4,
  /** Nodes deliver events to destinations, and partitions have rules that send them. */
  "outgoing-events": 4,
  /**
   * Log records carry the numbers of backup cuts, which are consistent points across all
   * partitions.
   */
  cuts: 4,
  /** The metadata stores saved views, and failure causes that users have marked as known. */
  "shared-lists": 4,
  /** Operators can supply the result of a step, and another input for a restart. */
  "given-results": 4,
  /**
   * Invocations have names that survive a restore (lineages), from which the ids of their outgoing
   * events are derived.
   */
  lineages: 5,
  /**
   * A restart can require that the object's state is still as the steps kept from the old journal
   * saw it.
   */
  "checked-reruns": 5,
  /** A subscription to a PostgreSQL outbox table may name several database hosts. */
  "outbox-hosts": 5,
  /** The change feed may export to `gs://` and `az://`. */
  "cloud-exports": 5,
  /**
   * The low watermark of a source stream includes a fingerprint of the last ingested record below
   * it.
   */
  landmarks: 5,
  /**
   * When a broker upgrade gives a Kafka topic an id, a subscription keeps the stream names under
   * which its offsets are stored.
   */
  "kept-stream-names": 5,
  /** All secrets in metadata documents are encrypted, each as a separate object. */
  "encrypted-secrets": 5,
  /**
   * The connection to a PostgreSQL outbox may fall back to or from TLS: `sslmode` may be `allow` or
   * `prefer`.
   */
  "outbox-fallbacks": 5,
  /**
   * The connection to a PostgreSQL outbox may have further libpq options, such as
   * `channel_binding`.
   */
  "outbox-parameters": 5,
  /** Login sessions may have roles that are restricted to some services, scopes or keys. */
  "limited-sessions": 5,
  /**
   * A request that replaces a workflow's state can also remove its promises, unless an invocation
   * of the workflow's `run` handler exists.
   */
  "cleared-promises": 5,
  /** Tokens may have a rate limit. */
  "token-rates": 5,
  /**
   * Certificates of tools carry roles. The previous version treats them all as admin certificates.
   */
  "certificate-roles": 5,
  /**
   * The certificate authority can be renewed: the access folder may hold two authorities with their
   * keys, and nodes pick up the new one.
   */
  "authority-renewal": 5,
  /**
   * Limits have fair queueing, rates and budgets. Calls may name a limit, a cost or a group.
   * Services may require or inherit a scope.
   */
  "flow-control": 5,
  /** Partitions keep streams, and the cluster has keys for signed tokens. */
  streams: 5,
  /** Objects can expire, and have an index. */
  "object-catalogue": 5,
  /**
   * A deployment may get a share of calls (a gradual release), and event rules may match pauses and
   * releases.
   */
  releases: 5,
  /** A new cluster can be paused, and filled with the rows of a Restate server. */
  import: 5,
  /** Services may be confined to their scope. The previous version would ignore that. */
  "confined-scopes": 6,
  /** The calls of `stet.on-expiry` count against the limit of their handler. */
  "limited-expiry": 6,
  /**
   * If an invocation is restarted with a new input, its flow-control limit, cost and call group are
   * computed from the new input.
   */
  "limited-reruns": 6,
  /**
   * The object index accepts the `NaN` and `Infinity` that Python writes into JSON, and marks
   * fields whose state it cannot parse.
   */
  "unreadable-state": 6,
  /**
   * A flow-control rule whose pattern is stored with hashed parts also stores the pattern as its
   * author wrote it.
   */
  "written-patterns": 6,
  /**
   * Changes how calls wait:
   * - A waiting call holds concurrency slots only for a limited time, a budget lets small calls
   *   pass large ones, and a cancellation interrupts every wait.
   * - The calls of a debounce, batch or singleton record which invocation ran for them, keep their
   *   order, and always store a result.
   * - An ingested record is never refused once it was acknowledged, and the records of one source
   *   join a call group in order.
   * - A permit can free its slots while its invocation backs off.
   * - Handlers can read a stream without waiting, and a budget's refusal describes the budget.
   *
   * The partition rule that turns this on also makes new journals count their bytes, and the rows
   * of objects that can expire list their state keys.
   */
  waits: 6,
  /**
   * A call from the new or old deployment of a gradual release stays on that side of the release.
   */
  "release-sides": 6,
  /** Signed links use a shorter encoding. */
  "short-links": 6,
  /** The leader computes the limit, cost and call group separately for each call of a schedule. */
  "read-firings": 6,
  /** A deployment may need Google ID tokens. The previous version would call it without them. */
  "google-id-tokens": 6,
  /** Tokens and sessions may have the role `end-user`, and backends can get signed tokens of it. */
  "end-users": 7,
  /** Partitions remember which awakeables and promises a restricted token has answered. */
  "guarded-links": 7,
  /** A tool with `once` has one key for all spellings of its arguments. */
  "normalized-tool-keys": 7,
  /** A failed attempt stores its counts and its retry, and long back-offs wait in a table. */
  "stored-retries": 7,
  /** The reports of attempts are numbered, so that an earlier leader can forward them. */
  "carried-attempts": 7,
  /** An invocation's pin stores the order in which `stet-library` writes its journal. */
  "library-orders": 7,
  /**
   * A failure counts only against the limit that it concerns, one call closes no level for long,
   * only a step that starts is charged, and a spent budget can refuse a retry. Operators can open a
   * level, and give budget back.
   */
  "isolated-failures": 7,
  /** Schedules keep gaps. They, rates, retries and leases return from a wrong clock's future. */
  "rewound-times": 7,
  /** Large values are compressed in log records, the store and images, and before encryption. */
  compression: 7,
  /** A restart may have the id of the failed invocation, which it then replaces. */
  "reruns-under-key": 8,
  /** A restart marks the invocations whose work it repeats, which bulk restarts then refuse. */
  "marked-restarts": 8,
  /** A leader can fail an invocation without an attempt, if its encryption key was destroyed. */
  "direct-failures": 8,
  /** An invocation lists its open sleeps, whose timers end with it. Leaders sweep older timers. */
  "listed-sleeps": 8,
  /** A stored retry counts a handler's own failures, and a job's failure starts `onFailure`. */
  "own-failures": 8,
  /** Replicas are compared in slices, and a partition stores how far the round has come. */
  "digest-slices": 8,
  /** Flow control holds a mounted app to its bound, and a call that a client waits for can pass. */
  "app-bounds": 8,
  /**
   * A call that is made with a tenant's token stores that tenant, and stays in it. In the paths of
   * limits, no scope counts as a limit of its name, and no value as the hash of another.
   */
  "tenant-calls": 8,
  /** The key document has a packed form, which holds more destroyed and rotated keys. */
  "packed-keys": 8,
  /** Calls of a tool with `once` share a key if they differ only in members beyond its schema. */
  "extended-tool-keys": 8,
  /** A lost attempt pays for the permits that it had, even if its steps are not in the journal. */
  "lost-step-charges": 8,
  /**
   * A pause refunds the grant of an attempt or a step's permit, if that never started. A started
   * call can be paused and moved while it waits for a limit.
   */
  "pause-refunds": 8,
  /** A request to begin a draft names its attempt, and discards no draft of a later one. */
  "ordered-drafts": 8,
  /** If a singleton or a spent budget kills a call, the sends of that call go on. */
  "spared-sends": 8,
} as const satisfies Record<string, number>;

export type FormatFeature = keyof typeof FIRST_FORMATS;

/** The format that allows every feature. */
export const NEWEST_FORMAT = 8;

/** Returns whether nodes may use a feature, given the format that the cluster has agreed on. */
export function formatAllows(format: number, feature: FormatFeature): boolean {
  // Each call asks several times, and a lookup by varying names is slow.
  return format >= NEWEST_FORMAT || format >= FIRST_FORMATS[feature];
}
