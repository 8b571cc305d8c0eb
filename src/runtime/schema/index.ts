/**
 * The registry of deployments, services and handlers, and the flow control rules.
 *
 * Stores both as versioned documents in the metadata store, resolves options once per change, and
 * serves lookups from memory. It does not contact deployments: the admin API does the discovery.
 */

export { checkDeploymentAddress, checkFunctionArn } from "./address-problem.ts";
export type { SchemaDefaults, SchemaMaxima } from "./defaults.ts";
export { capSettingAtMaximum } from "./defaults.ts";
export type { LambdaAddress, UrlAddress } from "./deployment-address.ts";
export { parseDeploymentAddress } from "./deployment-address.ts";
export type {
  DeploymentConnection,
  DeploymentRegistration,
  DiscoveredDeployment,
} from "./deployment-changes.ts";
export { checkReregistration, findDeployment, lambdaSettingsOf } from "./deployment-changes.ts";
export { maskUriSecrets, revealUri } from "./deployment-secrets.ts";
export { filterSchemaSnapshot } from "./filter-snapshot.ts";
export { findFlowControlChanges } from "./flow-changes.ts";
export type { ServiceRevision } from "./latest-services.ts";
export { templateToGlob } from "./limit-rules.ts";
export { resolveServiceOptions, statePreloadOf } from "./resolve.ts";
export type { FlowRule, RuleDocument, RulePrecondition, RuleWrite } from "./rule-document.ts";
export { findPatternProblem, writtenPatternOf } from "./rule-document.ts";
export { RuleRegistry } from "./rule-registry.ts";
export type { StoredDeployment, StoredHandler, StoredService } from "./schema-document.ts";
export { SchemaRegistry } from "./schema-registry.ts";
export { SchemaSnapshot } from "./schema-snapshot.ts";
export {
  constantHandlerLimits,
  findServiceMetadataProblems,
  impliedRules,
} from "./service-flow.ts";
export {
  cachedServiceMetadataReports,
  findContractWarnings,
  ServiceMetadataReports,
  servingRevisions,
} from "./service-reports.ts";
export type {
  GoogleAuthSettings,
  HandlerOptions,
  InputRule,
  LambdaSettings,
  ResolvedDeployment,
  ResolvedHandler,
  RetryPolicy,
  SchemaView,
} from "./types.ts";
export { zoneOffsets } from "./zone-offsets.ts";
