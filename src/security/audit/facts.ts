import type { AuditRow } from "#core/api-types/audit";

type Plain = string | number | boolean | null | undefined;
/** A list is printed with spaces between its items. */
export type Fact = Plain | readonly Plain[];

/**
 * What an operation says of a request in the audit log. That log is not encrypted, so these are
 * names, addresses and choices, and never payloads or secrets.
 */
export interface AuditFacts {
  /** What it is about; the parts are printed with slashes between them. */
  readonly target?: readonly Fact[];
  /** `verify-chain.ts` finds restores by this member, also in earlier releases. */
  readonly operation?: never;
  /** All others become the `details` of the entry. */
  readonly [name: string]: Fact | readonly Fact[];
}

/** Facts as an entry has them. */
export interface PrintedFacts {
  readonly target?: string | undefined;
  readonly details?: AuditRow["details"] | undefined;
}

/** Clients choose names and addresses: longer ones are cut. */
export const TEXT_LENGTH_MAX = 256;
const DETAIL_LENGTH_MAX = 500;
const DETAILS_MAX = 16;
/** Items of a list that are named one by one. */
const NAMED_MAX = 20;

/**
 * Prints facts within the bounds of an entry. What is no plain value or list of such is left out.
 */
export function printFacts({ target = [], ...others }: AuditFacts): PrintedFacts {
  const parts = target.map((part) => printFact(part, TEXT_LENGTH_MAX)).filter(Boolean);
  const details = Object.entries(others)
    .map(([name, fact]) => [name, printFact(fact, DETAIL_LENGTH_MAX)] as const)
    .filter(([, text]) => text !== "")
    .slice(0, DETAILS_MAX);
  // A copy: a part of a text would keep the whole body of its request in memory.
  return structuredClone({
    target: parts.join("/") || undefined,
    details: details.length === 0 ? undefined : Object.fromEntries(details),
  });
}

function printFact(fact: unknown, lengthMax: number): string {
  if (!Array.isArray(fact)) return isPlain(fact) ? cut(String(fact), lengthMax) : "";
  const items = fact.filter(isPlain);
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
 * Where a URL leads, without user, password, path and query: the path of a webhook is often its
 * secret.
 */
export function withoutCredentials(address: string | undefined): string | undefined {
  return address === undefined ? undefined : URL.parse(address)?.origin;
}

/**
 * What a reader of the change feed asks for. Without the cursor itself, its pages share an entry.
 */
export function feedFacts(cursor: string, services: readonly string[]): AuditFacts {
  const from = cursor === "now" || cursor === "oldest" ? cursor : "cursor";
  return { from, services: services.length === 0 ? "*" : services };
}
