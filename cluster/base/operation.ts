/**
 * What clients, tools and other nodes can ask a node for. Each port finds the operation of a
 * request before it does anything for it: that is the one place to decide who may.
 *
 * Where the operations of each port are declared: `src/security/permissions/README.md`.
 */

/** The port that an operation is asked for on. */
export type OperationPort = "ingress" | "admin" | "node";

/**
 * What an operation does: `read` shows facts, `read-payloads` also what users' handlers take, keep
 * and return, and `change` changes something; its answer may show what it has changed.
 */
export type Access = "read" | "read-payloads" | "change";

/** What an operation reads or changes. */
export type Subject =
  /** New invocations: an operation that changes these calls handlers. */
  | "calls"
  /** Invocations that there are, with their journals and results. */
  | "invocations"
  /** State of objects and workflows. */
  | "state"
  /** Addresses of handlers. */
  | "deployments"
  /** Services with their settings and contracts. */
  | "services"
  | "schedules"
  /** Destinations of outgoing events, and the rules that send some. */
  | "events"
  /** Kafka clusters: they decide where events, changes and credentials of the node go. */
  | "kafka"
  /** Rules of flow control, and paused queues. */
  | "rules"
  /** Saved views of the console, and notes on known causes. */
  | "board"
  /** Nodes, partitions, documents and settings of the cluster. */
  | "cluster"
  | "snapshots"
  /** The node that answers: health, version, descriptions of its ports. */
  | "server"
  | "metrics"
  /** Who has done what; only for admins. */
  | "audit"
  /** The change feed: state and results of all services. */
  | "changes"
  /** All of these, by SQL. */
  | "everything";

export interface Operation {
  readonly port: OperationPort;
  /** Unique on its port, and never changed: logs and rules may name it. */
  readonly name: string;
  readonly access: Access;
  readonly subject: Subject;
  /** What it does, for people: a sentence without its final period. */
  readonly text: string;
  /** It reads payloads only for those who may see them, and leaves them out for others. */
  readonly withholdsPayloads?: boolean | undefined;
  /**
   * It shows and changes only what the limits of a token allow. Tokens with limits may not use
   * other operations.
   */
  readonly keepsLimits?: boolean | undefined;
}

/** It needs no proof: probes ask for it, and clients that sign in or look for the version. */
export function isForAnyone({ access, subject }: Operation): boolean {
  return access === "read" && subject === "server";
}

/** An operation in a table that is about one port and has the names. */
export type OperationFacts = Pick<Operation, "access" | "subject" | "text">;

export function read(subject: Subject, text: string): OperationFacts {
  return { access: "read", subject, text };
}

export function readPayloads(subject: Subject, text: string): OperationFacts {
  return { access: "read-payloads", subject, text };
}

export function change(subject: Subject, text: string): OperationFacts {
  return { access: "change", subject, text };
}
