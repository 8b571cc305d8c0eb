/**
 * The registry of deployments, services and handlers, and the rule book.
 *
 * Keeps both as versioned documents of the metadata store, resolves options once per change, and
 * answers lookups from memory. It does not contact deployments: discovery happens in admin.
 */

export { readDeploymentAddress, readFunctionArn } from "./address-problem.ts";
export type { SchemaDefaults, SchemaMaxima } from "./defaults.ts";
export { limited } from "./defaults.ts";
export type { LambdaAddress, UrlAddress } from "./deployment-address.ts";
export { parseDeploymentAddress } from "./deployment-address.ts";
export type {
  DeploymentConnection,
  DeploymentRegistration,
  DiscoveredDeployment,
} from "./deployment-changes.ts";
export { findDeployment, lambdaSettingsOf } from "./deployment-changes.ts";
export { guardUri, revealUri } from "./deployment-secrets.ts";
export { type CopyReport, type DocumentCopies, requireFollowed } from "./document-copies.ts";
export {
  type DocumentName,
  FOLLOWED_DOCUMENTS,
  type FollowedDocumentName,
  type MergedDocumentName,
  takesNewest,
} from "./document-table.ts";
export { limitSnapshot } from "./limit-snapshot.ts";
export { resolveServiceOptions, statePreloadOf } from "./resolve.ts";
export type { Rule, RuleBook, RulePrecondition, RuleWrite } from "./rule-book.ts";
export { findPatternProblem, findValueProblem } from "./rule-book.ts";
export { RuleRegistry } from "./rule-registry.ts";
export type { StoredDeployment, StoredHandler } from "./schema-document.ts";
export { SCHEMA_DOCUMENT_NAME } from "./schema-document.ts";
export { SchemaRegistry } from "./schema-registry.ts";
export type { ServiceRevision } from "./schema-snapshot.ts";
export { SchemaSnapshot } from "./schema-snapshot.ts";
export { type SecretCipher, SecretKeeper } from "./secret-keeper.ts";
export type {
  HandlerOptions,
  InputRule,
  LambdaSettings,
  ResolvedDeployment,
  ResolvedHandler,
  RetryPolicy,
  SchemaView,
} from "./types.ts";
export type { DocumentFormat, DocumentStore, StoredDocument } from "./versioned-document.ts";
export { VersionedDocument } from "./versioned-document.ts";
