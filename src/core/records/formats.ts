/**
 * Features that nodes may use only once every node can read their data, each with the first cluster
 * format that allows it. `stet cluster finish-upgrade` raises the cluster's format to the
 * `FORMAT_VERSION` of the data directory. Until then, nodes can roll back to the previous version.
 */
const FIRST_FORMATS = {
  /** Records store a large value only once. */
  "values-once": 3,
  /**
   * Each failed attempt has an event in the journal, and ended invocations say whether they were
   * cancelled.
   */
  "event-notes": 3,
  /** Callers can wait for the outcome of a change of state. */
  "awaited-patches": 3,
  schedules: 3,
  "paused-queues": 3,
  /** Clients can use the promises of workflows. */
  "outside-promises": 3,
  /** Auxiliary rows beside the tables, which the previous version would not keep up to date. */
  "side-notes": 3,
  /** Records identify the client request that created an invocation. */
  submissions: 4,
  /** A pause lets a running step deliver its result. */
  "pauses-after-steps": 4,
  /** Records of schedules follow the strict rules (`isStrict`). */
  "strict-schedules": 4,
  /** Concurrency rules are stored in a separate row. */
  "own-rules": 4,
  /** An invocation that has ended keeps a short journal in its own row. */
  "ended-journals": 4,
  /** User contents are encrypted. */
  "sealed-contents": 4,
  /** Each deployment is stored in a separate document. */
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
  /** Records carry the numbers of cuts, which backups need. */
  cuts: 4,
  /** The metadata stores saved views, and failure causes that users have marked as known. */
  "shared-lists": 4,
  /** Operators can supply the result of a step, and another input for a restart. */
  "given-results": 4,
  /** Invocations have lineages, from which the ids of their events are derived. */
  lineages: 5,
  /** A restart can require that the steps it keeps agree with the state at the time it starts. */
  "checked-reruns": 5,
  /** The source of an outbox may name several hosts. */
  "outbox-hosts": 5,
  /** The change feed may export to `gs://` and `az://`. */
  "cloud-exports": 5,
  /** The low watermark of a source's stream has a fingerprint of the last record before it. */
  landmarks: 5,
  /** The streams of a Kafka topic keep their names when the topic gets an id. */
  "kept-stream-names": 5,
  /** All secrets in documents are encrypted, each as a separate object. */
  "encrypted-secrets": 5,
  /** An outbox may fall back to or from TLS: `sslmode` may be `allow` or `prefer`. */
  "outbox-fallbacks": 5,
  /** An outbox may have further options of libpq, such as `channel_binding`. */
  "outbox-parameters": 5,
  /** Sessions may have restricted roles. */
  "limited-sessions": 5,
  /** A change of state can remove the promises of a workflow that has no run. */
  "cleared-promises": 5,
  /** Tokens may have a rate limit. */
  "token-rates": 5,
  /**
   * Certificates of tools carry roles. The previous version treats them all as admin certificates.
   */
  "certificate-roles": 5,
  /**
   * The access folder may hold two certificate authorities with their keys, and nodes pick up a
   * renewal.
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
  /** A restart with another input takes its limit, cost and group from that input. */
  "limited-reruns": 6,
  /** The index of objects reads Python's JSON, and marks state that it cannot read. */
  "unreadable-state": 6,
  /** A rule keeps the text of a pattern whose parts are stored as hashes. */
  "written-patterns": 6,
  /**
   * Waiting calls lease slots, budgets defer large calls, and cancellations interrupt every wait.
   * The calls of a group record which invocation ran for them, keep their order, and always store a
   * result. A record that was acknowledged to its source is never refused, and the records of a
   * source join a group in order.
   */
  waits: 6,
  /** A call from one side of a gradual release stays on that side. */
  "release-sides": 6,
  /** Signed links have the short form, and suspensions record the handler's earlier races. */
  "short-links": 6,
  /** The leader reads the limit, cost and group of each call of a schedule as it starts. */
  "read-firings": 6,
} as const satisfies Record<string, number>;

export type FormatFeature = keyof typeof FIRST_FORMATS;

/** The format that allows every feature. */
export const NEWEST_FORMAT = 6;

/** Returns whether nodes may use a feature, given the format that the cluster has agreed on. */
export function allows(format: number, feature: FormatFeature): boolean {
  return format >= FIRST_FORMATS[feature];
}
