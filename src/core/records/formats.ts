/**
 * What nodes write or do only when all of them can read it, each with the format of the cluster
 * that allows it. `stet cluster finish-upgrade` raises that format to `FORMAT_VERSION` of the data
 * directory; until then, nodes may return to the build before.
 */
const FIRST_FORMATS = {
  /** Records hold a large value once. */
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
  /** Rows beside the tables, which the build before would not keep up. */
  "side-notes": 3,
  /** Records say which request of a client made an invocation. */
  submissions: 4,
  /** A pause lets a running step deliver its result. */
  "pauses-after-steps": 4,
  /** Records of schedules follow the strict rules (`isStrict`). */
  "strict-schedules": 4,
  /** Concurrency rules have a row of their own. */
  "own-rules": 4,
  /** An invocation that has ended keeps a short journal in its own row. */
  "ended-journals": 4,
  /** Contents of users are encrypted. */
  "sealed-contents": 4,
  /** Each deployment has a document of its own. */
  "deployment-documents": 4,
  /** Subscriptions turn records of other systems into calls. */
  subscriptions: 4,
  /** A partition has the audit log of the cluster. */
  "audit-log": 4,
  /** Partitions keep their changes for the change feed. */
  "change-feed": 4,
  /** The address of a deployment may be the ARN of a Lambda function. */
  "lambda-deployments": 4,
  /** Calls of handlers have a trace context of their own, and contexts have a `tracestate`. */
  "trace-contexts": 4,
  /** Nodes deliver events to destinations, and partitions have rules that send them. */
  "outgoing-events": 4,
  /** Records carry the numbers of cuts, which backups need. */
  cuts: 4,
  /** The metadata has saved views, and causes that are marked as known. */
  "shared-lists": 4,
  /** Operators can give a step its result, and a restart another input. */
  "given-results": 4,
  /** Invocations have lineages, from which the ids of their events follow. */
  lineages: 5,
  /** A rerun notes that its kept steps have to agree with the state when it starts. */
  "checked-reruns": 5,
  /** The source of an outbox may name several hosts. */
  "outbox-hosts": 5,
  /** The change feed may export to `gs://` and `az://`. */
  "cloud-exports": 5,
  /** The floor of a stream describes the last record before it. */
  landmarks: 5,
  /** The streams of a Kafka topic keep their names when the topic gets an id. */
  "kept-stream-names": 5,
  /** All secrets of documents are encrypted, each in an object of its own. */
  "encrypted-secrets": 5,
  /** An outbox may fall back to or from TLS: `sslmode` may be `allow` or `prefer`. */
  "outbox-fallbacks": 5,
  /** An outbox may have further options of libpq, such as `channel_binding`. */
  "outbox-parameters": 5,
  /** Sessions may have roles with limits. */
  "limited-sessions": 5,
  /** A change of state can remove the promises of a workflow that has no run. */
  "cleared-promises": 5,
  /** Tokens may have a rate. */
  "token-rates": 5,
  /** Certificates of tools carry roles. The build before takes each of them for an admin's. */
  "certificate-roles": 5,
  /** The access folder may have two authorities and their keys, and nodes follow a renewal. */
  "authority-renewal": 5,
  /**
   * Limits have fair turns, rates and budgets, calls may name a limit, a cost or a group, and
   * services may require or inherit a scope.
   */
  "flow-control": 5,
  /** Partitions keep streams, and the cluster has keys for signed tokens. */
  streams: 5,
  /** Objects can expire, and have an index. */
  "object-catalogue": 5,
  /** A deployment may take a share of calls, and event rules may name pauses and releases. */
  releases: 5,
  /** A new cluster can be paused, and filled with the rows of a Restate server. */
  import: 5,
  /** Services may be confined to their scope. The build before would ignore that. */
  "confined-scopes": 6,
  /** The calls of `stet.on-expiry` count against the limit of their handler. */
  "limited-expiry": 6,
  /** A rerun with another input takes its limit, cost and group from that input. */
  "limited-reruns": 6,
  /** The index of objects reads Python's JSON, and marks state that it cannot read. */
  "unreadable-state": 6,
  /** A rule keeps the text of a pattern whose parts are stored as hashes. */
  "written-patterns": 6,
  /**
   * Waiting calls lease slots, budgets defer large calls, and cancellations reach all waits. The
   * calls of a group know their run, keep their order, and always leave a result. Nothing refuses a
   * confirmed record, and the records of a source join a group in their order.
   */
  waits: 6,
  /** A call from one side of a gradual release stays on that side. */
  "release-sides": 6,
  /** Signed links have the short form, and suspensions record what the handler has raced before. */
  "short-links": 6,
  /** The leader reads the limit, cost and group of each call of a schedule as it starts. */
  "read-firings": 6,
} as const satisfies Record<string, number>;

export type Feature = keyof typeof FIRST_FORMATS;

/** The format that allows everything. */
export const NEWEST_FORMAT = 6;

/** Whether nodes may write or do this, given the format that the cluster has released. */
export function allows(format: number, feature: Feature): boolean {
  return format >= FIRST_FORMATS[feature];
}
