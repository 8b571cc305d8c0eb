import type { ClusterConditionCode, ConditionKind } from "./condition-table.ts";

/** What a condition is about. Two with the same code are two when any of these differs. */
export interface ConditionSubject {
  /** -1 for the metadata group. */
  readonly partition?: number;
  readonly node?: number;
  readonly deployment?: string;
  /** `Service`, or `Service/handler`. */
  readonly service?: string;
  /** Complete name, such as `worker.snapshots.destination`. */
  readonly setting?: string;
}

/** A subject, and what is known about this case. */
export interface ConditionFinding extends ConditionSubject {
  /** Completes the meaning in the table, as in "The log cannot be written any more: EIO". */
  readonly detail?: string;
}

/** Something that is wrong now, in the words of the table. */
export interface Condition extends ConditionSubject {
  readonly code: string;
  readonly component: string;
  readonly severity: ConditionKind["severity"];
  readonly message: string;
  readonly action: string;
  /** Milliseconds since the Unix epoch. */
  readonly sinceMs: number;
  /** Set on the last one listed of its code when there are more. */
  readonly unlistedCount?: number;
}

/**
 * Where components say that something is wrong, and that it is over. Reporting costs a lookup, and
 * may be repeated for every event: the log gets one line when a condition begins and one when it
 * ends, however often it is reported.
 */
export interface Conditions<Code extends string = ClusterConditionCode> {
  /** Something is wrong; said again it only replaces `detail`. */
  report(code: Code, finding?: ConditionFinding): void;
  /** It is no longer wrong; without effect when it was not. */
  clear(code: Code, subject?: ConditionSubject): void;
  /** Exactly these are wrong now: for code that regularly checks everything. */
  replace(code: Code, findings: readonly ConditionFinding[]): void;
  /** What is wrong now, critical ones first; of each code some. */
  list(): readonly Condition[];
}

/** For tools and tests: reports go nowhere. */
export const UNHEARD_CONDITIONS: Conditions<string> = {
  report: () => {},
  clear: () => {},
  replace: () => {},
  list: () => [],
};

/** Notices are listed apart: scripts and earlier releases take every condition for a fault. */
export function splitNotices(all: readonly Condition[]): {
  readonly conditions: readonly Condition[];
  readonly notices?: readonly Condition[];
} {
  const notices = all.filter(({ severity }) => severity === "notice");
  if (notices.length === 0) return { conditions: all };
  return { conditions: all.filter((each) => !notices.includes(each)), notices };
}

/** Names what a condition is about, such as `partition 3`; empty for the whole node. */
export function describeSubject(subject: ConditionSubject): string {
  const { partition, node, deployment, service, setting } = subject;
  const parts: string[] = [];
  if (partition !== undefined) parts.push(partition < 0 ? "metadata" : `partition ${partition}`);
  if (node !== undefined) parts.push(`node N${node}`);
  if (deployment !== undefined) parts.push(`deployment ${deployment}`);
  if (service !== undefined) parts.push(`service ${service}`);
  if (setting !== undefined) parts.push(`setting ${setting}`);
  return parts.join(", ");
}
