/**
 * An audit log entry as the API returns it. Its fields are in the same order as in the stored
 * entry.
 */
export interface AuditRow {
  readonly number: number;
  /** The hash of the previous entry. */
  readonly previous: string;
  /** The time at which the request began, in ISO 8601. */
  readonly time: string;
  readonly node: number;
  readonly port: string;
  readonly operation: string;
  readonly access: string;
  readonly identity?: string;
  readonly proof?: string;
  readonly roles?: string;
  readonly address?: string;
  readonly target?: string;
  /** Additional data that the operation records, such as the roles of a new token. */
  readonly details?: Readonly<Record<string, string>>;
  /** The request was a dry run. */
  readonly dry_run?: true;
  readonly request_id?: string;
  /**
   * The location of the restored backup. Like `restored_moment` and `restored_cluster`, it is set
   * only for the operation `restore_cluster`.
   */
  readonly restored_place?: string;
  readonly restored_moment?: string;
  readonly restored_cluster?: string;
  /**
   * `refused`: the caller was not authorized. `unknown`: the node stopped before the request
   * finished.
   */
  readonly result: "done" | "refused" | "failed" | "unknown";
  readonly error?: string;
  readonly count?: number;
  readonly hash: string;
}

/** A page of audit log entries, the newest first. */
export interface AuditPage {
  readonly entries: readonly AuditRow[];
  /** The `before` value that requests the next page, or null if there are no older entries. */
  readonly next_before: number | null;
}

/** A position in the audit log: the number and hash of an entry. */
export interface AuditPosition {
  readonly number: number;
  readonly hash: string;
}

/** `GET /stet/audit/head`. Both members are null if the log is empty. */
export interface AuditLogBounds {
  /**
   * The position just before the oldest retained entry: the last entry that was removed, or number
   * 0 if none was.
   */
  readonly start: AuditPosition | null;
  /** The newest entry. */
  readonly end: AuditPosition | null;
}

/**
 * The operations whose audit entries have no client address: a restore, and `others`, which sums up
 * refused requests that were too many to log individually.
 */
const WITHOUT_CLIENT: ReadonlySet<string> = new Set(["restore_cluster", "others"]);

/** Returns the address that the request came from, or undefined if the entry has no client. */
export function auditClientAddress({ address, operation }: AuditRow): string | undefined {
  return address ?? (WITHOUT_CLIENT.has(operation) ? undefined : "socket");
}

/** Formats the details on one line, such as `roles: reader; services: Shop*`. */
export function formatAuditDetails({ details = {} }: AuditRow): string {
  return Object.entries(details)
    .map(([name, text]) => `${name}: ${text}`)
    .join("; ");
}
