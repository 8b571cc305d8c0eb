import type { DeploymentId } from "#core/model/index";
import type { HandlerContractLookups } from "#core/model/json/contract-path";
import { AcceptedCallsSchemaView } from "./accepted-calls.ts";
import { findAppBounds } from "./app-bound.ts";
import { bindFlowToContract, type ServiceContract } from "./contract-templates.ts";
import type { SchemaDefaults } from "./defaults.ts";
import { latestRevisionsOf, type ServiceRevision } from "./latest-services.ts";
import { findLimitNames } from "./limit-scopes.ts";
import { isReleaseRunning, type Release } from "./release.ts";
import { resolveHandler } from "./resolve.ts";
import type { SchemaDocument, StoredDeployment, StoredService } from "./schema-document.ts";
import type { ReleaseSplit } from "./split.ts";
import type {
  AppBound,
  LimitNames,
  ResolvedDeployment,
  ResolvedHandler,
  SchemaView,
} from "./types.ts";

/** A service revision whose handlers are resolved lazily, on the first lookup. */
class ResolvedService implements ServiceRevision {
  readonly deployment: StoredDeployment;
  readonly service: StoredService;
  readonly #defaults: SchemaDefaults;
  #handlers: ReadonlyMap<string, ResolvedHandler> | undefined;

  constructor(deployment: StoredDeployment, service: StoredService, defaults: SchemaDefaults) {
    this.deployment = deployment;
    this.service = service;
    this.#defaults = defaults;
  }

  handler(name: string): ResolvedHandler | undefined {
    this.#handlers ??= this.#resolve();
    return this.#handlers.get(name);
  }

  /** Frees the resolved handlers until the next lookup. */
  release(): void {
    this.#handlers = undefined;
  }

  #resolve(): ReadonlyMap<string, ResolvedHandler> {
    const { deployment, service } = this;
    const handlers = service.handlers.map((handler) => ({ deployment, service, handler }));
    return new Map(
      handlers.map((deployed) => [deployed.handler.name, resolveHandler(deployed, this.#defaults)]),
    );
  }
}

/**
 * A deployment with its resolved services. Snapshots share the entry for as long as the deployment
 * does not change.
 */
interface DeploymentEntry {
  readonly stored: StoredDeployment;
  readonly services: readonly ResolvedService[];
}

const entries = new WeakMap<SchemaDefaults, WeakMap<StoredDeployment, DeploymentEntry>>();

function entryOf(stored: StoredDeployment, defaults: SchemaDefaults): DeploymentEntry {
  const known = entries.get(defaults) ?? new WeakMap<StoredDeployment, DeploymentEntry>();
  entries.set(defaults, known);
  const entry = known.get(stored) ?? {
    stored,
    services: stored.services.map((service) => new ResolvedService(stored, service, defaults)),
  };
  known.set(stored, entry);
  return entry;
}

interface SnapshotContext
  extends Pick<
    SchemaView,
    | "allowsFlow"
    | "allowsWaits"
    | "allowsReruns"
    | "allowsTenants"
    | "allowsLibraryOrder"
    | "onUnreadable"
  > {
  /**
   * Deployments that the node serves itself. Handlers can call them, but lists do not show them.
   */
  readonly builtIn?: readonly StoredDeployment[];
  /** Whether all nodes support `stet.scope = "confined"`. If omitted, they are assumed to. */
  readonly allowsConfined?: () => boolean;
  readonly contracts?: ServiceContracts;
}

/** The cluster's protobuf contracts, by service name. */
export type ServiceContracts = ReadonlyMap<string, ServiceContract> | undefined;

/** An immutable view of the registry at one version. Lookups reuse resolved handlers. */
export class SchemaSnapshot implements SchemaView {
  readonly version: number;
  readonly document: SchemaDocument;
  readonly defaults: SchemaDefaults;
  readonly allowsFlow: (() => boolean) | undefined;
  readonly allowsWaits: (() => boolean) | undefined;
  readonly allowsReruns: (() => boolean) | undefined;
  readonly allowsTenants: (() => boolean) | undefined;
  readonly allowsLibraryOrder: (() => boolean) | undefined;
  readonly onUnreadable: SchemaView["onUnreadable"];
  readonly splitOf: SchemaView["splitOf"];
  readonly appBounds: ReadonlyMap<string, AppBound>;
  /** Undefined if no service has a contract. */
  readonly contracts: ServiceContracts;
  /**
   * Caches, for each handler of a service with a protobuf contract, a copy whose flow-control
   * templates are bound to that contract.
   */
  readonly #bound = new WeakMap<ResolvedHandler, ResolvedHandler>();
  readonly #deployments = new Map<string, DeploymentEntry>();
  readonly #latest = new Map<string, ResolvedService>();
  /** The latest revisions and the built-in services, by service name. */
  readonly #callable = new Map<string, ResolvedService>();
  /**
   * The new revision of each service that is in a running gradual release, with that release, by
   * service name.
   */
  readonly #candidates = new Map<string, readonly [ResolvedService, Release]>();
  /**
   * For each service in a running release, its latest revision plus the handlers that the release
   * adds.
   */
  readonly #extended = new Map<string, ResolvedService>();
  readonly #builtIn: readonly StoredDeployment[];
  readonly #allowsConfined: () => boolean;
  readonly #serviceNames: readonly string[];
  #forAcceptedCalls: SchemaView | undefined;
  #limitNames: LimitNames | undefined;

  constructor(
    document: SchemaDocument,
    version: number,
    defaults: SchemaDefaults,
    { builtIn = [], allowsConfined = () => true, ...context }: SnapshotContext = {},
  ) {
    this.allowsFlow = context.allowsFlow;
    this.allowsWaits = context.allowsWaits;
    this.allowsReruns = context.allowsReruns;
    this.allowsTenants = context.allowsTenants;
    this.allowsLibraryOrder = context.allowsLibraryOrder;
    this.onUnreadable = context.onUnreadable;
    this.contracts = context.contracts;
    this.#allowsConfined = allowsConfined;
    this.version = version;
    this.document = document;
    this.defaults = defaults;
    this.#addDeployments();
    this.splitOf = this.#candidates.size === 0 ? undefined : this.#findSplit;
    this.#serviceNames = [...this.#latest.keys()];
    this.appBounds = findAppBounds(this.latestRevisions());
    this.#builtIn = builtIn;
    for (const deployment of builtIn) {
      const entry = entryOf(deployment, defaults);
      this.#deployments.set(deployment.id, entry);
      for (const each of entry.services) this.#callable.set(each.service.name, each);
    }
  }

  #addDeployments(): void {
    const { document, defaults } = this;
    for (const each of document.deployments)
      this.#deployments.set(each.id, entryOf(each, defaults));
    for (const [name, { deployment, service }] of latestRevisionsOf(document)) {
      const { services } = entryOf(deployment, defaults);
      const resolved = services[deployment.services.indexOf(service)] as ResolvedService;
      this.#latest.set(name, resolved);
      this.#callable.set(name, resolved);
    }
    for (const { services } of this.#deployments.values()) {
      for (const each of services) if (this.#latest.get(each.service.name) !== each) each.release();
    }
    for (const release of document.releases?.filter(isReleaseRunning) ?? []) {
      for (const each of this.#deployments.get(release.deploymentId)?.services ?? [])
        this.#addCandidate(each, release);
    }
  }

  #addCandidate(candidate: ResolvedService, release: Release): void {
    const { name, handlers } = candidate.service;
    this.#candidates.set(name, [candidate, release]);
    const { deployment, service } = this.#latest.get(name) ?? candidate;
    const known = new Set(service.handlers.map((each) => each.name));
    const added = handlers.filter((each) => !known.has(each.name));
    const extended = { ...service, handlers: [...service.handlers, ...added] };
    this.#extended.set(name, new ResolvedService(deployment, extended, this.defaults));
  }

  #findSplit(service: string, handler: string): ReleaseSplit | undefined {
    const [candidate, release] = this.#candidates.get(service) ?? [];
    if (release === undefined || candidate?.handler(handler) === undefined) return undefined;
    const oldId = this.#latest.get(service)?.handler(handler)?.deploymentId;
    return oldId === undefined || oldId === release.deploymentId ? undefined : { release, oldId };
  }

  resolveHandler(service: string, handler: string): ResolvedHandler | undefined {
    const latest = this.#inForce(this.#callable.get(service)?.handler(handler));
    return latest ?? this.#resolveAdded(service, handler);
  }

  /**
   * Returns a handler with its effective settings, and with its templates bound to its protobuf
   * contract.
   *
   * `stet.scope = "confined"` has no effect until the cluster upgrade is finished. Until then,
   * `scopeRule` is a getter, since callers cache the handler and finishing the upgrade creates no
   * new snapshot.
   */
  #inForce(stored: ResolvedHandler | undefined): ResolvedHandler | undefined {
    const handler = this.contracts === undefined ? stored : this.#withContract(stored);
    const isAllowed = this.#allowsConfined;
    if (!handler?.scopeRule?.isConfined || isAllowed()) return handler;
    return {
      ...handler,
      get scopeRule() {
        return isAllowed() ? handler.scopeRule : undefined;
      },
    };
  }

  #withContract(stored: ResolvedHandler | undefined): ResolvedHandler | undefined {
    if (stored?.flow === undefined || !this.contracts?.has(stored.service)) return stored;
    const known = this.#bound.get(stored);
    if (known !== undefined) return known;
    const isAllowed = () => this.allowsWaits?.() ?? true;
    const flow = bindFlowToContract(stored.flow, () => this.messagesOf(stored), isAllowed);
    const bound = { ...stored, flow };
    this.#bound.set(stored, bound);
    return bound;
  }

  /**
   * Returns the protobuf input and result types of a handler, or undefined if no method of a
   * contract maps to it.
   */
  messagesOf(
    target: Pick<ResolvedHandler, "service" | "handler">,
  ): HandlerContractLookups | undefined {
    const { service, handler } = target;
    // Add the call's own handler to the list: the latest revision may have dropped it since the
    // call was accepted.
    const handlers = () => [...new Set([...this.handlerNames(service), handler])];
    return this.contracts?.get(service)?.messagesOf(handler, handlers());
  }

  /**
   * Resolves a handler that only a running release has. It gets the flow control, privacy and scope
   * requirement of the old revision, so that it cannot bypass the rules of its service.
   */
  #resolveAdded(service: string, handler: string): ResolvedHandler | undefined {
    const own = this.#candidates.get(service)?.[0].handler(handler);
    const old = this.#inForce(this.#extended.get(service)?.handler(handler));
    if (own === undefined || old === undefined) return undefined;
    const required = { inherits: false, isConfined: false, ...own.scopeRule, isRequired: true };
    return {
      ...own,
      options: { ...own.options, public: own.options.public && old.options.public },
      flow: old.flow,
      scopeRule: old.scopeRule?.isRequired ? required : own.scopeRule,
    };
  }

  resolvePinnedHandler(
    deploymentId: DeploymentId,
    service: string,
    handler: string,
  ): ResolvedHandler | undefined {
    const services = this.#deployments.get(deploymentId)?.services;
    const pinned = services?.findLast((each) => each.service.name === service);
    return this.#inForce(pinned?.handler(handler));
  }

  serviceType(service: string): "service" | "virtual-object" | "workflow" | undefined {
    return this.#callable.get(service)?.service.type;
  }

  serviceNames(): readonly string[] {
    return this.#serviceNames;
  }

  handlerNames(service: string): readonly string[] {
    const revisions = [this.#callable.get(service), this.#candidates.get(service)?.[0]];
    const handlers = revisions.flatMap((each) => each?.service.handlers ?? []);
    return [...new Set(handlers.map(({ name }) => name))];
  }

  deployment(id: DeploymentId): ResolvedDeployment | undefined {
    return this.#deployments.get(id)?.stored;
  }

  limitNames(): LimitNames {
    this.#limitNames ??= findLimitNames(this.callableServices(), [...this.appBounds.values()]);
    return this.#limitNames;
  }

  /**
   * The view for calls that were accepted earlier. It is created on first use after each change.
   */
  get forAcceptedCalls(): SchemaView {
    this.#forAcceptedCalls ??= new AcceptedCallsSchemaView(this, this.#withRemoved());
    return this.#forAcceptedCalls;
  }

  #withRemoved(): SchemaSnapshot {
    const { deployments, removed } = this.document;
    if (removed.length === 0) return this;
    const all = { ...this.document, deployments: [...removed, ...deployments], removed: [] };
    const { contracts } = this;
    const context = { builtIn: this.#builtIn, allowsConfined: this.#allowsConfined, contracts };
    return new SchemaSnapshot(all, this.version, this.defaults, context);
  }

  /** Returns a deployment with all its registered data. Built-in deployments are not included. */
  storedDeployment(id: string): StoredDeployment | undefined {
    const stored = this.#deployments.get(id)?.stored;
    return stored?.isBuiltIn === true ? undefined : stored;
  }

  latestRevision(service: string): ServiceRevision | undefined {
    return this.#latest.get(service);
  }

  /** The latest revisions, with the handlers that running releases add. */
  callableServices(): readonly StoredService[] {
    return [...this.#latest].map(([name, latest]) => (this.#extended.get(name) ?? latest).service);
  }

  latestRevisions(): readonly ServiceRevision[] {
    return [...this.#latest.values()];
  }
}
