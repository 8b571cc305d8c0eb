import type { AuditRow } from "#core/api-types/audit";

type Plain = string | number | boolean | null | undefined;
/** A value in an audit entry. A list is printed with spaces between its items. */
export type AuditValue = Plain | readonly Plain[];

/**
 * The fields that an operation records about a request. The audit log is not encrypted, so they may
 * hold names, addresses and options, but never payloads or secrets.
 */
export interface AuditFields {
  /** The object of the request. Its parts are printed with slashes between them. */
  readonly target?: readonly AuditValue[];
  /**
   * Forbidden as a field name, since `verify-chain.ts`, also in earlier versions, recognizes the
   * entry for a restore by its `operation`.
   */
  readonly operation?: never;
  /** All other fields become the `details` of the entry. */
  readonly [name: string]: AuditValue | readonly AuditValue[];
}

/** Audit fields in the printed form that an entry has. */
export interface PrintedAuditFields {
  readonly target?: string | undefined;
  readonly details?: AuditRow["details"] | undefined;
}

/**
 * Most characters of a name or an address in an audit entry. Longer texts are truncated, since
 * clients choose them.
 */
export const AUDIT_TEXT_LENGTH_MAX = 256;
const DETAIL_LENGTH_MAX = 500;
const DETAILS_MAX = 16;
/** The most items of a list that are printed individually. */
const NAMED_MAX = 20;

/**
 * Prints audit fields within the size limits of an entry. Omits anything that is neither a
 * primitive value nor a list of primitive values.
 */
export function printAuditFields({ target = [], ...others }: AuditFields): PrintedAuditFields {
  const parts = target.map((part) => printValue(part, AUDIT_TEXT_LENGTH_MAX)).filter(Boolean);
  const details = Object.entries(others)
    .map(([name, value]) => [name, printValue(value, DETAIL_LENGTH_MAX)] as const)
    .filter(([, text]) => text !== "")
    .slice(0, DETAILS_MAX);
  // Copy the strings, since a substring would keep the whole request body in memory.
  return structuredClone({
    target: parts.join("/") || undefined,
    details: details.length === 0 ? undefined : Object.fromEntries(details),
  });
}

function printValue(value: unknown, lengthMax: number): string {
  if (!Array.isArray(value)) return isPlain(value) ? cut(String(value), lengthMax) : "";
  const items = value.filter(isPlain);
  const named: string[] = [];
  let length = 0;
  for (const item of items.slice(0, NAMED_MAX)) {
    const text = cut(String(item), lengthMax) || '""';
    length += text.length + 1;
    if (length > lengthMax && named.length > 0) break;
    named.push(text);
  }
  const more = items.length - named.length;
  return more === 0 ? named.join(" ") : `${named.join(" ")} and ${more} more`;
}

function isPlain(value: unknown): boolean {
  return typeof value === "string" || typeof value === "number" || typeof value === "boolean";
}

function cut(text: string, lengthMax: number): string {
  return text.length > lengthMax ? `${text.slice(0, lengthMax)}…` : text;
}

/**
 * Returns the origin of a URL, without user, password, path and query. The path of a webhook is
 * often its secret.
 */
export function urlOriginOf(address: string | undefined): string | undefined {
  return address === undefined ? undefined : URL.parse(address)?.origin;
}

/**
 * Returns the audit fields for a read of the change feed. The cursor's value is left out, so that
 * successive pages share an entry.
 */
export function changeFeedAuditFields(cursor: string, services: readonly string[]): AuditFields {
  const from = cursor === "now" || cursor === "oldest" ? cursor : "cursor";
  return { from, services: services.length === 0 ? "*" : services };
}
