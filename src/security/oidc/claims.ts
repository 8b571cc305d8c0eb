/** Reads claims in the shapes that providers give them. */

/** The claims that a provider makes about a user or program. */
export type OidcClaims = Readonly<Record<string, unknown>>;

const SHOWN_MAX = 10;
/**
 * Most characters of a claim's value that a refusal quotes. Refusals must be short, since the
 * console receives them in a cookie of at most 4 kB.
 */
const SHOWN_LENGTH_MAX = 100;
/** Claims whose value is a space-separated list (RFC 8693, section 4.2). */
const SPACED = new Set(["scope", "scp"]);

/**
 * Returns the values of a claim as strings. A `path` like `realm_access.roles` may be a claim's
 * name, or a path into an object.
 */
export function claimValuesOf(claims: OidcClaims, path: string): readonly string[] {
  const values = find(claims, path).flatMap(textsOf);
  const isSpaced = SPACED.has(path.split(".").at(-1) ?? "");
  return isSpaced ? values.flatMap((value) => value.match(/\S+/g) ?? []) : values;
}

/** Describes the values of a claim, to complete a refusal that begins "The provider says". */
export function describeClaim(claims: OidcClaims, path: string): string {
  const values = claimValuesOf(claims, path);
  const held = values.length > 0 ? values : find(claims, path);
  if (held.length === 0) return `nothing about ${path}`;
  const shown = held.slice(0, SHOWN_MAX).map(quoteClaimValue);
  if (held.length > SHOWN_MAX) shown.push(`${held.length - SHOWN_MAX} others`);
  return `${path}: ${shown.join()}`;
}

export function quoteClaimValue(value: unknown): string {
  return truncateUntrustedText(JSON.stringify(value) ?? "nothing", SHOWN_LENGTH_MAX);
}

/** Truncates a text from an outside source, for use in a refusal or the log. */
export function truncateUntrustedText(text: string, lengthMax: number): string {
  return text.length > lengthMax ? `${text.slice(0, lengthMax).toWellFormed()}…` : text;
}

function find(claims: OidcClaims, path: string): readonly unknown[] {
  const whole = memberOf(claims, path);
  return whole === undefined ? follow(claims, path.split(".")) : [whole];
}

/**
 * Follows a dotted path. A name on the path may itself contain dots, as Keycloak's client names do.
 * The shortest matching name wins.
 */
function follow(value: unknown, parts: readonly string[]): readonly unknown[] {
  if (value === undefined) return [];
  if (parts.length === 0) return [value];
  const items: readonly unknown[] =
    Array.isArray(value) && !/^\d+$/.test(parts[0] ?? "") ? value : [value];
  return items.flatMap((item) => {
    for (let count = 1; count <= parts.length; count++) {
      const found = follow(memberOf(item, parts.slice(0, count).join(".")), parts.slice(count));
      if (found.length > 0) return found;
    }
    return [];
  });
}

function memberOf(value: unknown, name: string): unknown {
  const isOwn = typeof value === "object" && value !== null && Object.hasOwn(value, name);
  return isOwn ? ((value as OidcClaims)[name] ?? undefined) : undefined;
}

function textsOf(claim: unknown): readonly string[] {
  return [claim].flat().flatMap((value) => {
    if (typeof value === "string") return [value];
    // Accept only safe integers: a larger number has lost digits, and may have turned into the id
    // of another user group.
    if (typeof value === "boolean" || Number.isSafeInteger(value)) return [String(value)];
    if (typeof value !== "object" || value === null || Array.isArray(value)) return [];
    const members = Object.entries(value);
    // Read an object's keys as roles only if all its values are booleans or objects. `{ name:
    // "staff", admin: true }` describes one group instead.
    if (!members.every(([, each]) => typeof each === "boolean" || typeof each === "object"))
      return [];
    return members.filter(([, each]) => isGranted(each)).map(([key]) => key);
  });
}

/**
 * Returns true if a role's value in a claim grants that role: `true`, or a non-empty object, as
 * when Zitadel lists the organizations under each role. `{ admin: false }` grants nothing.
 */
function isGranted(value: unknown): boolean {
  return value === true || (typeof value === "object" && Object.keys(value ?? {}).length > 0);
}
