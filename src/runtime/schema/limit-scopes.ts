/** Finds out from `stet.limit` and `stet.rules` which limits have a level for each scope. */
import { matchesWildcard } from "#base/fits-pattern";
import { asLimitComponent, type CallTemplate } from "#core/model/flow/call-template";
import { parseDeclaredRules, RULES_METADATA } from "#core/model/flow/declared-rules";
import type { LimitScopes } from "#core/model/flow/limit-scopes";
import { templateToGlob } from "./limit-rules.ts";
import type { StoredService } from "./schema-document.ts";
import type { SchemaSnapshot } from "./schema-snapshot.ts";
import { handlerFlowOf } from "./service-flow.ts";
import type { AppBound, LimitNames } from "./types.ts";

/** One place where a service names a limit. */
interface NamedLimit {
  /** A wildcard pattern for the first part. */
  readonly first: string;
  /**
   * A handler fills the second part from the `scope` or from something `other`. A declared rule for
   * each second part is `scoped` or `unscoped`. Undefined if there is no information.
   */
  readonly second: "scope" | "other" | "scoped" | "unscoped" | undefined;
}

const known = new WeakMap<SchemaSnapshot, LimitScopes>();

export function limitScopesOf(schema: SchemaSnapshot): LimitScopes {
  const scopes =
    known.get(schema) ?? findLimitScopes(schema.callableServices(), schema.appBounds.values());
  known.set(schema, scopes);
  return scopes;
}

export function findLimitScopes(
  services: readonly StoredService[],
  bounds: Iterable<AppBound> = [],
): LimitScopes {
  const named = services.flatMap((service) => [...ofHandlers(service), ...ofRules(service)]);
  for (const { pattern } of bounds) named.push({ first: pattern, second: "other" });
  const firstParts = (limits: readonly NamedLimit[]) =>
    [...new Set(limits.map(({ first }) => first))].sort();
  const filledBy = (kind: NamedLimit["second"]) =>
    new Set(firstParts(named.filter(({ second }) => second === kind)));
  const declared = filledBy("scoped").difference(filledBy("unscoped"));
  const others = [...filledBy("other")];
  const scoped = [...filledBy("scope").union(declared)].filter(
    (name) => !name.includes("*") && !others.some((pattern) => matchesWildcard(pattern, name)),
  );
  return { shared: firstParts(named), scoped };
}

/** A name that only `stet.rules` has may be a tenant's, unless it has a rule `NAME/*`. */
export function findLimitNames(
  services: readonly StoredService[],
  bounds: readonly AppBound[],
): LimitNames {
  const { scoped } = findLimitScopes(services, bounds);
  const used = services.flatMap(ofHandlers);
  const declared = services.flatMap(ofRules).filter(({ second }) => second !== undefined);
  const perTenant = [...used, ...declared]
    .filter(({ second }) => second === "scope" || second === "scoped")
    .map(({ first }) => first);
  const named = [...used, ...declared].map(({ first }) => first);
  return {
    all: new Set([...named, ...bounds.map(({ pattern }) => pattern)]),
    scoped: new Set(scoped),
    perTenant: new Set(perTenant),
  };
}

function ofHandlers(service: StoredService): readonly NamedLimit[] {
  return service.handlers.flatMap((handler) => {
    const [first, second] = handlerFlowOf(service, handler)?.limit ?? [];
    // A limit that begins with `{scope}` counts under the scope's own level.
    if (first === undefined || isScope(first)) return [];
    const pattern = templateToGlob(first);
    return {
      first: pattern.includes("*") ? pattern : asLimitComponent(pattern),
      second: second && (isScope(second) ? "scope" : "other"),
    } as const;
  });
}

function isScope([only, ...others]: CallTemplate): boolean {
  return others.length === 0 && typeof only === "object" && only.kind === "scope";
}

/** Invalid metadata declares nothing. Registration and health report it. */
function ofRules({ metadata }: StoredService): readonly NamedLimit[] {
  const rules = parseDeclaredRules(metadata?.[RULES_METADATA] ?? "[]");
  return (rules.ok ? rules.value : []).flatMap(({ pattern, scoped }) => {
    const [first = "", second, third] = pattern.split("/");
    if (first === "*") return [];
    // A rule for one tenant, such as `model/acme`, does not tell where its second part comes from.
    const isForEach = second === "*" && third === undefined;
    return { first, second: isForEach ? (scoped ? "scoped" : "unscoped") : undefined } as const;
  });
}
