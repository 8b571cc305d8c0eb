import type { ClusterConditionCode, ConditionKind } from "./condition-table.ts";

/**
 * The thing that a condition concerns. Conditions with the same code are distinct if any of these
 * fields differs.
 */
export interface ConditionSubject {
  /** The affected partition's id, or -1 for the metadata group. */
  readonly partition?: number;
  readonly node?: number;
  readonly deployment?: string;
  /** `Service`, or `Service/handler`. */
  readonly service?: string;
  /** The setting's full name, such as `worker.snapshots.destination`. */
  readonly setting?: string;
  /** An invocation's id. `/health` leaves it out, since that page needs no token. */
  readonly invocation?: string;
}

/**
 * One report of a health condition: the affected partition, node or other subject, with details.
 */
export interface ConditionFinding extends ConditionSubject {
  /**
   * Text that is appended to the condition's general message, such as "EIO" in "The log cannot be
   * written any more: EIO".
   */
  readonly detail?: string;
}

/**
 * An active health condition: a current problem, with its message and advice from
 * `CONDITION_KINDS`.
 */
export interface Condition extends ConditionSubject {
  readonly code: string;
  readonly component: string;
  readonly severity: ConditionKind["severity"];
  readonly message: string;
  readonly action: string;
  /** The time at which the condition began, in milliseconds since the Unix epoch. */
  readonly sinceMs: number;
  /**
   * The number of further conditions with this code that are not listed. Set only on the last
   * listed one.
   */
  readonly unlistedCount?: number;
}

/**
 * The registry in which components report problems and clear them. A report costs one lookup, and
 * may be repeated for every event: the log gets one line when a condition begins and one when it
 * ends, however often it is reported.
 */
export interface Conditions<Code extends string = ClusterConditionCode> {
  /** Reports a problem. Reporting it again only replaces `detail`. */
  report(code: Code, finding?: ConditionFinding): void;
  /** Ends a condition. Does nothing if the condition is not active. */
  clear(code: Code, subject?: ConditionSubject): void;
  /**
   * Sets the complete list of problems with this code. Meant for code that checks everything
   * periodically.
   */
  replace(code: Code, findings: readonly ConditionFinding[]): void;
  /** Returns the active conditions, critical ones first, with a limited number for each code. */
  list(): readonly Condition[];
}

/** Discards all reports. For tools and tests. */
export const NOOP_CONDITIONS: Conditions<string> = {
  report: () => {},
  clear: () => {},
  replace: () => {},
  list: () => [],
};

/**
 * Separates the health conditions of severity `notice` from the rest, because scripts and earlier
 * versions treat every entry in `conditions` as a fault.
 */
export function splitNoticeConditions(all: readonly Condition[]): {
  readonly conditions: readonly Condition[];
  readonly notices?: readonly Condition[];
} {
  const notices = all.filter(({ severity }) => severity === "notice");
  if (notices.length === 0) return { conditions: all };
  return { conditions: all.filter((each) => !notices.includes(each)), notices };
}

/**
 * Describes the subject of a condition, such as `partition 3`. The text is empty for the whole
 * node.
 */
export function describeConditionSubject(subject: ConditionSubject): string {
  const { partition, node, deployment, service, setting, invocation } = subject;
  const parts: string[] = [];
  if (partition !== undefined) parts.push(partition < 0 ? "metadata" : `partition ${partition}`);
  if (node !== undefined) parts.push(`node N${node}`);
  if (deployment !== undefined) parts.push(`deployment ${deployment}`);
  if (service !== undefined) parts.push(`service ${service}`);
  if (setting !== undefined) parts.push(`setting ${setting}`);
  if (invocation !== undefined) parts.push(`invocation ${invocation}`);
  return parts.join(", ");
}
