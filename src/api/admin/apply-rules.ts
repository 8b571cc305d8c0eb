/** Sets the flow-control rules that come with a registration: `apply_rules` and `rules`. */
import type { RuleChange } from "#core/api-types/registry";
import type { FlowRule, SchemaSnapshot, StoredDeployment } from "#runtime/schema/index";
import type { RuleDeclaration } from "#runtime/schema/rule-sets";
import { mergeDeclaredRules } from "#runtime/schema/service-rules";
import { printAuditFields } from "#security/audit/audit-fields";
import { NO_AUDIT } from "#security/audit/no-audit";
import { mayUseOperation } from "#security/permissions/roles";
import { AdminError } from "./admin-error.ts";
import type { AdminServices, AllAdminServices } from "./admin-services.ts";
import { toAdminError } from "./error-mapping.ts";
import type { RouteRequest } from "./route.ts";
import { PUT_RULES_OPERATION, requireRulesApplied } from "./routes/rules.ts";

type Caller = Pick<RouteRequest<unknown, unknown>, "identity" | "connection" | "requestId">;
export type RuleApplyServices = AdminServices & Pick<AllAdminServices, "audit">;

export interface AppliedRules {
  readonly changes: readonly RuleChange[];
  /** All rules of the cluster afterwards. For a dry run, the rules as they would be. */
  readonly rules: readonly FlowRule[];
}

/**
 * Decides whether a registration sets rules.
 *
 * @throws AdminError if the request asks for it, and the client's roles do not allow it
 */
export function shouldApplyRules(
  { appliesRulesByDefault = false }: AdminServices,
  { identity }: Caller,
  requested: boolean | null | undefined,
): boolean {
  const isAllowed = mayUseOperation(identity.roles, PUT_RULES_OPERATION);
  if (requested !== true || isAllowed) return isAllowed && (requested ?? appliesRulesByDefault);
  const text =
    "Applying rules needs the role admin, or deployer together with operator. " +
    "Nothing was registered";
  throw new AdminError("ROLE_INSUFFICIENT", text);
}

/**
 * Sets the rules that a deployment declares and those of a file, and waits until all partitions
 * apply them. The registration calls it before it stores the deployment, so that new code never
 * runs without its limits.
 *
 * @param planned the deployment and the registry as they will be after the registration
 * @throws ServerError `PARTITION_UNAVAILABLE`, or any error of `RuleRegistry.applyWithDeployment`
 */
export async function applyRulesOfRegistration(
  { rules, awaitLimits, audit = NO_AUDIT }: RuleApplyServices,
  { identity, connection, requestId }: Caller,
  planned: { readonly deployment: StoredDeployment; readonly snapshot: SchemaSnapshot },
  { ofFile, isDryRun }: { readonly ofFile: readonly RuleDeclaration[]; readonly isDryRun: boolean },
): Promise<AppliedRules> {
  const { deployment, snapshot } = planned;
  const ofCode = mergeDeclaredRules(
    deployment.services.map((service) => ({ deployment, service })),
  );
  const patterns = new Set([...ofCode, ...ofFile].map((rule) => rule.written ?? rule.pattern));
  if (patterns.size === 0) return { changes: [], rules: rules.view().rules };
  const event = {
    operation: PUT_RULES_OPERATION,
    identity,
    ...printAuditFields({ target: [[...patterns]], deployment: deployment.uri }),
    isDryRun,
    address: connection.remoteAddress,
    requestId,
  };
  const apply = async (): Promise<AppliedRules> => {
    const given = { ofCode, ofFile, keepReason: findKeepReason(deployment, snapshot) };
    const { document, changes } = await rules.applyWithDeployment(given, { isDryRun });
    if (!isDryRun) await requireRulesApplied(awaitLimits);
    return { changes, rules: document.rules };
  };
  return audit.record(event, apply, (outcome) =>
    "error" in outcome ? { error: toAdminError(outcome.error)?.code ?? "INTERNAL" } : {},
  );
}

/**
 * Returns why a deployment may only add missing rules. A rule applies to all deployments, so a
 * change during a gradual release would reach the old code too, and outlast a rollback.
 */
function findKeepReason({ id, isHeld, services }: StoredDeployment, snapshot: SchemaSnapshot) {
  if (isHeld === true) return "the release is running. Apply the rules again after the promotion";
  const isLatest = services.some(({ name }) => snapshot.latestRevision(name)?.deployment.id === id);
  return isLatest ? undefined : "newer deployments have replaced this one";
}
