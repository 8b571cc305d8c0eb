import type { Clock } from "#base/clock";
import type { Logger } from "#base/logger";
import type { Random } from "#base/random";
import { ServerError } from "#core/errors/index";
import { FLOW_METADATA } from "#core/model/flow-metadata";
import {
  type DeploymentId,
  deploymentIdFromUlid,
  ULID_RANDOM_BYTES,
  ulidFromParts,
} from "#core/model/index";
import { OBJECT_METADATA, type ObjectSettingName } from "#core/model/object-settings";
import { allows, type Feature } from "#core/records/formats";
import type { SecretKeeper } from "#platform/documents/secret-keeper";
import { VersionedDocument } from "#platform/documents/versioned-document";
import type { SchemaDefaults } from "./defaults.ts";
import {
  type ChangedSchema,
  type DeploymentConnection,
  type DeploymentRegistration,
  type DeploymentUpdate,
  deleteDeployments,
  forgetRemoved,
  type ImportedDeployment,
  importDeployment,
  registerDeployment,
  updateDeployment,
} from "./deployment-changes.ts";
import { type PartStore, RegistryFormat } from "./registry-format.ts";
import { decide, requireRelease } from "./release-changes.ts";
import {
  EMPTY_SCHEMA_DOCUMENT,
  type SchemaDocument,
  type StoredDeployment,
} from "./schema-document.ts";
import { SchemaSnapshot, type ServiceContracts } from "./schema-snapshot.ts";
import { refuseEarlyConfinement } from "./scope-rule.ts";
import { modifyService, type ServiceModification } from "./service-changes.ts";
import { refuseEarlyFlow, tooEarly } from "./service-flow.ts";
import type { SchemaView } from "./types.ts";

export interface SchemaRegistryOptions extends Pick<SchemaView, "onUnreadable"> {
  /** `Metadata` of `#cluster`. */
  readonly documents: PartStore;
  /** Format that the cluster has released; the newest if nothing is said. */
  readonly format?: () => number;
  /** Of the cluster; releases note it, so that a restored cluster knows the inherited ones. */
  readonly fingerprint?: () => string | undefined;
  /** Without it, secrets are stored as they are. */
  readonly secrets?: SecretKeeper;
  readonly defaults: SchemaDefaults;
  /** Headers that make two deployments at one address distinct (`deployment-routing-headers`). */
  readonly routingHeaders: readonly string[];
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

export interface RegistrationOutcome {
  readonly outcome: ChangedSchema["outcome"];
  readonly deployment: StoredDeployment;
  /** The registry with the change; of a dry run, as it would have been. */
  readonly snapshot: SchemaSnapshot;
}

/** Deployments, their services and handlers: one document, changed by compare-and-set. */
export class SchemaRegistry {
  readonly #options: SchemaRegistryOptions;
  readonly #document: VersionedDocument<SchemaDocument>;
  readonly #format: RegistryFormat;
  /** Documents that deployments have left behind; undefined until this node has looked. */
  #exposed: readonly string[] | undefined;
  readonly #listeners = new Set<(snapshot: SchemaSnapshot) => void>();
  #snapshot: SchemaSnapshot;
  #builtIn: readonly StoredDeployment[] = [];
  #contracts: ServiceContracts;
  readonly #allowsFlow = () => this.#allows("flow-control");
  readonly #allowsConfined = () => this.#allows("confined-scopes");
  readonly #allowsWaits = () => this.#allows("waits");

  private constructor(options: SchemaRegistryOptions) {
    this.#options = options;
    this.#snapshot = this.#snapshotOf(EMPTY_SCHEMA_DOCUMENT, 0);
    this.#format = new RegistryFormat(options);
    this.#document = new VersionedDocument({
      store: options.documents,
      logger: options.logger,
      format: this.#format,
      onChange: (document, version) => this.#install(document, version),
    });
  }

  /** Reads what is registered, and follows every change from then on. */
  static async open(options: SchemaRegistryOptions): Promise<SchemaRegistry> {
    const registry = new SchemaRegistry(options);
    await registry.#document.open();
    options.secrets?.onRenew(() => registry.#renew());
    return registry;
  }

  /**
   * Encrypts earlier secrets, and removes leftover documents that have some: backups copy those.
   */
  async #renew(): Promise<void> {
    await this.#document.renew();
    if (this.#exposed?.length === 0) return;
    this.#exposed = await this.#format.findExposed();
    if (this.#exposed.length === 0) return;
    // After a write, no registration that has begun before can still name one of them.
    await this.#document.change((document) => ({ content: { ...document }, result: undefined }));
    await this.#format.removeUnnamed(this.#exposed);
  }

  /** The registry as this node knows it: immutable, replaced with every change. */
  view(): SchemaSnapshot {
    return this.#snapshot;
  }

  /** Replaces the deployments that this node serves itself. */
  setBuiltIn(deployments: readonly StoredDeployment[]): void {
    this.#builtIn = deployments;
    this.#install(this.#snapshot.document, this.#snapshot.version);
  }

  /** Replaces the contracts by which templates read the calls of their services. */
  setContracts(contracts: NonNullable<ServiceContracts>): void {
    if (contracts.size === 0 && this.#contracts === undefined) return;
    this.#contracts = contracts.size > 0 ? contracts : undefined;
    this.#install(this.#snapshot.document, this.#snapshot.version);
  }

  /** Calls back after every change, until the returned function is called. */
  onChange(listener: (snapshot: SchemaSnapshot) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Headers that make two deployments at one address distinct. */
  get routingHeaders(): readonly string[] {
    return this.#options.routingHeaders;
  }

  get fingerprint(): string | undefined {
    return this.#options.fingerprint?.();
  }

  /** As `view`, with what other nodes have just registered, unless the metadata has no leader. */
  async latest(): Promise<SchemaSnapshot> {
    await this.#document.refresh().catch(() => undefined);
    return this.view();
  }

  /** Reads what other nodes have just registered; rejects while the metadata has no leader. */
  async refresh(): Promise<void> {
    await this.#document.refresh();
  }

  close(): void {
    this.#document.close();
    this.#listeners.clear();
  }

  /**
   * Registers a deployment, or replaces a known one when forced.
   *
   * @throws ServerError when the manifest is invalid or changes a service's type
   */
  async registerDeployment(
    registration: DeploymentRegistration,
    isDryRun: boolean,
  ): Promise<RegistrationOutcome> {
    this.#assertReadable(registration);
    if (registration.release !== undefined) this.#require("releases", "Releases can be gradual");
    const { clock, random, routingHeaders } = this.#options;
    const nowMs = clock.nowMs();
    const ulid = ulidFromParts(nowMs, random.nextBytes(ULID_RANDOM_BYTES));
    const facts = {
      freshId: deploymentIdFromUlid(ulid),
      nowMs,
      routingHeaders,
      fingerprint: this.fingerprint,
    };
    const { snapshot, ...outcome } = await this.#document.change((document, version) => {
      const { outcome, deployment, ...changed } = registerDeployment(document, registration, facts);
      if (changed.document !== document) this.#refuseEarly(deployment.services);
      const snapshot = () => this.#snapshotOf(changed.document, version);
      const content = isDryRun ? document : changed.document;
      return { content, result: { outcome, deployment, snapshot } };
    });
    const { deployment } = outcome;
    const isThere = this.#snapshot.storedDeployment(deployment.id) === deployment;
    return { ...outcome, snapshot: isThere ? this.#snapshot : snapshot() };
  }

  /**
   * Changes address, headers and, if asked, the services of a known deployment.
   *
   * @throws ServerError `DEPLOYMENT_NOT_FOUND`, `DEPLOYMENT_UPDATE_INCOMPATIBLE`, or about the
   *         manifest
   */
  updateDeployment(
    update: DeploymentUpdate,
    isDryRun: boolean,
  ): Promise<Omit<RegistrationOutcome, "outcome">> {
    return this.#document.change((document, version) => {
      this.#assertReadable(update);
      const changed = updateDeployment(document, update);
      const { id, services } = changed.deployment;
      const isNew = services !== document.deployments.find((each) => each.id === id)?.services;
      if (isNew) this.#refuseEarly(services);
      const snapshot = this.#snapshotOf(changed.document, version);
      const content = isDryRun ? document : changed.document;
      return { content, result: { deployment: changed.deployment, snapshot } };
    });
  }

  /** @throws ServerError about the manifest */
  importDeployment(imported: ImportedDeployment): Promise<void> {
    return this.#document.change((document) => ({
      content: importDeployment(document, imported),
      result: undefined,
    }));
  }

  /**
   * Removes a deployment: no new call goes there, and those accepted before still find it.
   *
   * @throws ServerError `DEPLOYMENT_NOT_FOUND`
   */
  deleteDeployment(id: DeploymentId): Promise<void> {
    const nowMs = this.#options.clock.nowMs();
    return this.#document.change((document) => ({
      content: deleteDeployments(document, [id], nowMs),
      result: undefined,
    }));
  }

  /** Removes several deployments with one write; tells which of them were there. */
  deleteDeployments(ids: readonly DeploymentId[]): Promise<ReadonlySet<DeploymentId>> {
    const nowMs = this.#options.clock.nowMs();
    return this.#document.change((document) => {
      const known = new Set(document.deployments.map(({ id }) => id));
      const present = ids.filter((id) => known.has(id));
      const content = deleteDeployments(document, present, nowMs);
      return { content, result: new Set(present) };
    });
  }

  /** Drops removed deployments that no call needs any more. */
  forgetRemoved(ids: ReadonlySet<DeploymentId>): Promise<void> {
    return this.#document.change((document) => ({
      content: forgetRemoved(document, ids),
      result: undefined,
    }));
  }

  /**
   * Sets options of the latest revision of a service, until the next revision. Those of expiry
   * last until they are withdrawn. Resolves with the registry as it is then, or would be.
   *
   * @throws ServerError `SERVICE_NOT_FOUND`, `INVALID_ARGUMENT`
   */
  modifyService(
    service: string,
    modification: ServiceModification,
    {
      withdrawn = [],
      isDryRun = false,
    }: { withdrawn?: readonly string[]; isDryRun?: boolean } = {},
  ): Promise<SchemaSnapshot> {
    const names = [...FLOW_METADATA, ...(Object.keys(OBJECT_METADATA) as ObjectSettingName[])];
    const field = names.find((name) => modification[name] !== undefined);
    if (field !== undefined && !this.#allowsFlow()) return Promise.reject(tooEarly(service, field));
    return this.#document.change((document, version) => {
      const changed = modifyService(document, service, modification, withdrawn);
      return { content: isDryRun ? document : changed, result: this.#snapshotOf(changed, version) };
    });
  }

  /**
   * Makes one of the changes of `release-changes.ts`. Resolves with the registry as it is then, or
   * would be.
   */
  changeReleases(
    change: (document: SchemaDocument, nowMs: number) => SchemaDocument,
    isDryRun = false,
  ): Promise<SchemaSnapshot> {
    return this.#document.change((document, version) => {
      const changed = change(document, this.#options.clock.nowMs());
      return { content: isDryRun ? document : changed, result: this.#snapshotOf(changed, version) };
    });
  }

  /** The registry as it will be if the release of a deployment is promoted. */
  ifPromoted({ document, version }: SchemaSnapshot, id: DeploymentId): SchemaSnapshot {
    const decision = { to: "promoted", by: "operator" } as const;
    const promoted = decide(document, requireRelease(document, id), decision, 0);
    return this.#snapshotOf(promoted, version);
  }

  /** Nodes of the release before would take the ARN of a function for a URI. */
  #assertReadable({ lambda }: DeploymentConnection): void {
    if (lambda !== undefined)
      this.#require("lambda-deployments", "Lambda functions can be registered");
  }

  #refuseEarly(services: StoredDeployment["services"]): void {
    if (!this.#allowsFlow()) refuseEarlyFlow(services);
    if (!this.#allowsConfined()) refuseEarlyConfinement(services);
  }

  #require(feature: Feature, what: string): void {
    if (this.#allows(feature)) return;
    throw new ServerError("UPGRADE_UNFINISHED", `${what} after "stet cluster finish-upgrade"`);
  }

  #allows(feature: Feature): boolean {
    const { format } = this.#options;
    return format === undefined || allows(format(), feature);
  }

  #snapshotOf(document: SchemaDocument, version: number): SchemaSnapshot {
    const { defaults, onUnreadable } = this.#options;
    const allowed = { allowsFlow: this.#allowsFlow, allowsConfined: this.#allowsConfined };
    const facts = {
      builtIn: this.#builtIn,
      contracts: this.#contracts,
      ...allowed,
      allowsWaits: this.#allowsWaits,
      onUnreadable,
    };
    return new SchemaSnapshot(document, version, defaults, facts);
  }

  #install(document: SchemaDocument, version: number): void {
    this.#snapshot = this.#snapshotOf(document, version);
    for (const listener of this.#listeners) listener(this.#snapshot);
  }
}
