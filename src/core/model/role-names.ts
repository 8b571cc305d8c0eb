/** The role names that settings and tokens use. `security/permissions` says what each may do. */

export const ROLE_NAMES = ["reader", "operator", "deployer", "caller", "metrics", "admin"] as const;

export type Role = (typeof ROLE_NAMES)[number];

/** Maps name patterns to roles. In a pattern, `*` matches any characters. */
export type RolesByName = Readonly<Record<string, Role>>;

/**
 * The services, scopes and keys to which a token is restricted, as patterns in which `*` matches
 * any characters. One pattern of each list must match, and an absent list restricts nothing. A
 * missing scope or key matches `*` and the empty pattern.
 */
export interface Patterns {
  readonly services?: readonly string[] | undefined;
  readonly scopes?: readonly string[] | undefined;
  readonly keys?: readonly string[] | undefined;
}

/** The restrictions of a token or a person. */
export interface TokenRestrictions extends Patterns {
  /** For a person in several groups, one of these alternatives must also match as a whole. */
  readonly anyOf?: readonly Patterns[] | undefined;
}

/** A role that applies only to the matching services, scopes and keys. */
export interface Grant {
  readonly role: Role;
  readonly limits: Patterns;
}

/** All roles of a token or a person, unrestricted and restricted. */
export interface Rights {
  /** The roles that apply without restrictions. */
  readonly roles: readonly Role[];
  /** The restricted roles. Absent if there are none. */
  readonly grants?: readonly Grant[] | undefined;
}

/** Maps the singular word that users write for a kind of pattern to its field. */
export const LIMIT_KINDS = { service: "services", scope: "scopes", key: "keys" } as const;

/**
 * A role with restrictions. In its patterns, `{1}` stands for the text that the first `*` of the
 * name matched.
 */
export type LimitedRule = Patterns & { readonly role: Role };

/** Maps name patterns to the roles that they grant. In a name, `*` matches any characters. */
export type RoleRules = Readonly<Record<string, Role | LimitedRule>>;

/** Matches a placeholder such as `{1}`. */
export const PLACEHOLDER = /\{(\d+)\}/g;
