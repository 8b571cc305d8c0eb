/** Parses and checks the scope rule that a service declares in its metadata. */
import { ServerError } from "#core/errors/index";
import type { ScopeRule } from "#core/model/services/calling-handler";
import type { StoredService } from "./schema-document.ts";
import type { ResolvedHandler, SchemaView } from "./types.ts";

export const SCOPE_METADATA = "stet.scope";

const WORDS = ["confined", "inherit", "required"];
const SHARED = "shared";

/**
 * Returns the scope rule in a service's metadata. Earlier versions stored metadata without checking
 * it, so an invalid value is ignored.
 */
export function declaredScopeRule({ metadata }: StoredService): ScopeRule | undefined {
  const words = metadata?.[SCOPE_METADATA]?.split(",").map((word) => word.trim());
  if (!words?.every((word) => WORDS.includes(word))) return undefined;
  const isConfined = words.includes("confined");
  return {
    inherits: isConfined || words.includes("inherit"),
    isRequired: isConfined || words.includes("required"),
    isConfined,
  };
}

/**
 * Returns true for a service that works for all tenants, and checks their input itself. Tenants'
 * calls reach its objects outside scopes, and no token confines its handlers.
 */
export function isDeclaredShared({ metadata }: StoredService): boolean {
  return metadata?.[SCOPE_METADATA] === SHARED;
}

/**
 * Refuses `stet.scope = "confined"` during a cluster upgrade, since nodes of earlier versions would
 * ignore it.
 *
 * @throws ServerError `UPGRADE_UNFINISHED` if a service is confined
 */
export function refuseConfinedScopeDuringUpgrade(services: readonly StoredService[]): void {
  const confined = services.find((service) => declaredScopeRule(service)?.isConfined);
  if (confined === undefined) return;
  const use = `The service ${confined.name} can use ${SCOPE_METADATA} = "confined"`;
  throw new ServerError("UPGRADE_UNFINISHED", `${use} after "stet cluster finish-upgrade"`);
}

/** Returns a sentence for each invalid or misplaced `stet.scope` in a service. */
export function findScopeProblems(service: StoredService): readonly string[] {
  const { name, metadata, handlers } = service;
  const misplaced = handlers
    .filter((handler) => handler.metadata?.[SCOPE_METADATA] !== undefined)
    .map((each) => `${SCOPE_METADATA} of the handler ${name}/${each.name} belongs on its service`);
  const isValid = declaredScopeRule(service) !== undefined || isDeclaredShared(service);
  if (metadata?.[SCOPE_METADATA] === undefined || isValid) return misplaced;
  const advice = 'write "confined", "required", "inherit", "inherit, required" or "shared"';
  return [`${SCOPE_METADATA} of the service ${name} is wrong: ${advice}`, ...misplaced];
}

/**
 * Returns the `stet.scope` rule of a service's latest revision. Returns undefined until the
 * cluster's format allows flow control, since earlier versions do not enforce the rule.
 */
export function scopeRuleOf(schema: SchemaView, service: string): ScopeRule | undefined {
  const [handler = ""] = schema.handlerNames(service);
  const rule = schema.resolveHandler(service, handler)?.scopeRule;
  return rule && schema.allowsFlow?.() !== false ? rule : undefined;
}

/** Whether the latest revision of a service has `stet.scope = "shared"`. */
export function isSharedService(schema: SchemaView, service: string): boolean {
  const [handler = ""] = schema.handlerNames(service);
  return schema.resolveHandler(service, handler)?.isShared === true;
}

/** Whether the scope is missing although the service requires one. */
export function lacksScope(
  schema: SchemaView,
  { service, scope }: { readonly service: string; readonly scope: string | undefined },
): boolean {
  return scope === undefined && scopeRuleOf(schema, service)?.isRequired === true;
}

/** The libraries require a scope by default, which surprises an app without tenants. */
export function adviceWithoutTenants({ libraryOrder }: ResolvedHandler): string {
  if (libraryOrder === undefined) return "";
  const option = 'scope: "none" (in Python, scope="none")';
  return `. If the app has no tenants, define the service with ${option}`;
}

/** Returns the reason for refusing a request without a scope. */
export function describeMissingScope(service: string): string {
  return `the service ${service} requires a scope (${SCOPE_METADATA})`;
}
