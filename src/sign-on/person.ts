import { matchRoles } from "#access/match-roles";
import type { Role } from "#access/roles";
import { ServerError } from "#errors";
import type { ProviderSettings } from "./provider-settings.ts";

/** What a provider says of a person or program. */
export type Claims = Readonly<Record<string, unknown>>;

export interface Person {
  readonly name: string;
  readonly roles: readonly Role[];
}

type PersonSettings = Pick<ProviderSettings, "nameClaim" | "roleClaim" | "roles" | "title">;

const NAME_LENGTH_MAX = 200;
const SHOWN_MAX = 10;

/**
 * Who the claims are about, and which roles they have.
 *
 * @throws ServerError `ROLE_MISSING`
 */
export function personOf(claims: Claims, settings: PersonSettings): Person {
  const { roleClaim, title } = settings;
  const name = nameOf(claims, settings.nameClaim);
  const values = valuesOf(claims, roleClaim);
  const roles = matchRoles(settings.roles, values);
  if (roles.length > 0) return { name, roles };
  const shown = values.slice(0, SHOWN_MAX).map((value) => JSON.stringify(value));
  if (values.length > SHOWN_MAX) shown.push(`${values.length - SHOWN_MAX} others`);
  const said = shown.length === 0 ? `nothing about ${roleClaim}` : `${roleClaim}: ${shown.join()}`;
  const text = `${name} has no role here. ${title} says ${said}`;
  throw new ServerError("ROLE_MISSING", text);
}

/** Whether the claims give any role. */
export function hasRole(claims: Claims, { roles, roleClaim }: PersonSettings): boolean {
  return matchRoles(roles, valuesOf(claims, roleClaim)).length > 0;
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

/** `realm_access.roles` is a name, or a way into an object; `scope` has several values in one. */
function valuesOf(claims: Claims, path: string): readonly string[] {
  // Anyone can write any address into some accounts. Some providers write a text for false.
  if (path === "email" && String(claims["email_verified"]) === "false") return [];
  const found = memberOf(claims, path) ?? path.split(".").reduce(memberOf, claims) ?? [];
  const values = path === "scope" ? String(found).split(" ") : [found].flat();
  return values.filter((value): value is string => typeof value === "string");
}

function memberOf(value: unknown, name: string): unknown {
  const isOwn = typeof value === "object" && value !== null && Object.hasOwn(value, name);
  return isOwn ? (value as Claims)[name] : undefined;
}
