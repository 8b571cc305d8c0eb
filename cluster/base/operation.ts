/**
 * The operations that clients, tools and other nodes can request from a node. Each port determines
 * the operation of a request before it does any work for it, and that is the only point at which
 * the request is authorized.
 *
 * `src/security/permissions/README.md` lists where the operations of each port are declared.
 */

/** The port on which an operation is requested. */
export type OperationPort = "ingress" | "admin" | "node";

/**
 * The kind of access that an operation needs. `read` shows status and metadata. `read-payloads`
 * also shows the inputs, state and results of users' handlers. `change` modifies something, and its
 * response may show what it modified.
 */
export type OperationAccess = "read" | "read-payloads" | "change";

/** The kind of resource that an operation reads or changes. */
export type OperationSubject =
  /** New invocations. The permission to change this resource is the permission to call handlers. */
  | "calls"
  /** Existing invocations, with their journals and results. */
  | "invocations"
  /** State of objects and workflows. */
  | "state"
  /** Registered deployments: the endpoints that serve handlers. */
  | "deployments"
  /** Services with their settings and contracts. */
  | "services"
  | "schedules"
  /** Destinations of outgoing events, and the rules that send events. */
  | "events"
  /** Kafka clusters. They determine where the node sends events, changes and credentials. */
  | "kafka"
  /** Rules of flow control, and paused queues. */
  | "rules"
  /** Data that users of the console share: saved views, and notes on known causes of failures. */
  | "board"
  /** Nodes, partitions, documents and settings of the cluster. */
  | "cluster"
  | "snapshots"
  /** The responding node itself: its health, its version and descriptions of its ports. */
  | "server"
  | "metrics"
  /** The audit log; only for admins. */
  | "audit"
  /** The change feed: state and results of all services. */
  | "changes"
  /**
   * All kinds of resource at once, for operations such as SQL queries that can reach any of them.
   */
  | "everything";

export interface Operation {
  readonly port: OperationPort;
  /** The name is unique on its port and never changes, since logs and rules may refer to it. */
  readonly name: string;
  readonly access: OperationAccess;
  readonly subject: OperationSubject;
  /** Describes the operation for people, in a sentence without a final period. */
  readonly text: string;
  /**
   * True if the operation returns payloads only to callers who may see them, and omits them
   * otherwise.
   */
  readonly withholdsPayloads?: boolean | undefined;
  /**
   * True if the operation respects the restrictions of an access token, in both what it shows and
   * what it changes. Restricted tokens may use only such operations.
   */
  readonly keepsLimits?: boolean | undefined;
}

/**
 * Whether an operation needs no authentication. Probes use such operations, and so do clients that
 * sign in or check the version.
 */
export function isPublicOperation({ access, subject }: Operation): boolean {
  return access === "read" && subject === "server";
}

/**
 * The access kind, subject and description of an operation. The table that lists it adds the port
 * and name.
 */
export type OperationSpec = Pick<Operation, "access" | "subject" | "text">;

export function readOperation(subject: OperationSubject, text: string): OperationSpec {
  return { access: "read", subject, text };
}

export function readPayloadsOperation(subject: OperationSubject, text: string): OperationSpec {
  return { access: "read-payloads", subject, text };
}

export function changeOperation(subject: OperationSubject, text: string): OperationSpec {
  return { access: "change", subject, text };
}
