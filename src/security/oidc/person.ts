import { ServerError } from "#core/errors/index";
import { allRoles, matchRights, type Rights } from "#security/permissions/grants";
import type { ProviderSettings } from "./provider-settings.ts";

/** What a provider says of a person or program. */
export type Claims = Readonly<Record<string, unknown>>;

export interface Person extends Rights {
  readonly name: string;
}

type PersonSettings = Pick<ProviderSettings, "nameClaim" | "roleClaim" | "roles" | "title">;

const NAME_LENGTH_MAX = 200;
const SHOWN_MAX = 10;
/** Each is checked for each row that the person sees. */
const GRANTS_MAX = 100;
/** Claims whose text is a list, with spaces between its values (RFC 8693, section 4.2). */
const SPACED = new Set(["scope", "scp"]);

/**
 * Who the claims are about, and which roles they have.
 *
 * @throws ServerError `ROLE_MISSING`
 */
export function personOf(claims: Claims, settings: PersonSettings): Person {
  const { roleClaim, title } = settings;
  const name = nameOf(claims, settings.nameClaim);
  const values = valuesOf(claims, roleClaim);
  const rights = matchRights(settings.roles, values);
  const { length: count } = rights.grants ?? [];
  if (count > GRANTS_MAX) {
    const text = `${name} has ${count} roles with limits; a person can have ${GRANTS_MAX}`;
    throw new ServerError("ROLE_MISSING", `${text}. Give them one role with wider limits`);
  }
  if (allRoles(rights).length > 0) return { name, ...rights };
  const shown = values.slice(0, SHOWN_MAX).map((value) => JSON.stringify(value));
  if (values.length > SHOWN_MAX) shown.push(`${values.length - SHOWN_MAX} others`);
  const said = shown.length === 0 ? `nothing about ${roleClaim}` : `${roleClaim}: ${shown.join()}`;
  const text = `${name} has no role here. ${title} says ${said}`;
  throw new ServerError("ROLE_MISSING", text);
}

/** Whether the claims give any role. */
export function hasRole(claims: Claims, { roles, roleClaim }: PersonSettings): boolean {
  return allRoles(matchRights(roles, valuesOf(claims, roleClaim))).length > 0;
}

/** Whether the claims say anything about roles. */
export function hasRoleClaim(claims: Claims, { roleClaim }: PersonSettings): boolean {
  return valuesOf(claims, roleClaim).length > 0;
}

/** `sub` is what nobody else can have. */
function nameOf(claims: Claims, nameClaim: string): string {
  const [name = String(claims["sub"])] = valuesOf(claims, nameClaim);
  return name.replaceAll(/\p{C}/gu, "").slice(0, NAME_LENGTH_MAX);
}

/** The values of a claim; `realm_access.roles` is a name, or a way into an object. */
function valuesOf(claims: Claims, path: string): readonly string[] {
  // Anyone can write any address into some accounts. Some providers write a text for false.
  if (path === "email" && String(claims["email_verified"]) === "false") return [];
  const found = memberOf(claims, path) ?? path.split(".").reduce(memberOf, claims) ?? [];
  const values = [found].flat().filter((value): value is string => typeof value === "string");
  const isSpaced = SPACED.has(path.split(".").at(-1) ?? "");
  return isSpaced ? values.flatMap((value) => value.match(/\S+/g) ?? []) : values;
}

function memberOf(value: unknown, name: string): unknown {
  const isOwn = typeof value === "object" && value !== null && Object.hasOwn(value, name);
  return isOwn ? (value as Claims)[name] : undefined;
}
