/** The interface between a node and its features. `README.md` says how to add a feature. */

import type { Cluster, Metadata } from "#cluster";
import type { DocumentCopyWaiter } from "#platform/documents/document-copies";
import type { SecretEncryptor } from "#platform/documents/secret-encryptor";
import type { AdmissionControl, Inspector, PartitionHost } from "#runtime/partition/index";
import type { LostWaitsCache } from "#runtime/partition/lost-waits/lost-waits";
import type { SchemaRegistry } from "#runtime/schema/index";
import type { CertificateService } from "#security/ca/certificate-service";
import type { ClusterKeys } from "#security/encryption/index";
import type { SigningKeys } from "#security/signing/signing-keys";
import type { DeploymentClients } from "./deployments/deployments.ts";
import type { NodeOptionsWithCaches } from "./options.ts";
import type { NodeObjectStores } from "./stores.ts";

/** The parts of a node that has joined its cluster. Every feature gets them. */
export interface NodeParts extends NodeOptionsWithCaches {
  readonly cluster: Cluster;
  /** The metadata of the cluster, with metrics for reads and writes. */
  readonly documents: Metadata;
  readonly host: PartitionHost;
  /** The admission control that paces new invocations. */
  readonly admission: AdmissionControl;
  readonly registry: SchemaRegistry;
  readonly deployments: DeploymentClients;
  /** Undefined if the node has no master key. */
  readonly keys: ClusterKeys | undefined;
  readonly secrets: SecretEncryptor;
  readonly signingKeys: SigningKeys;
  readonly issuer: CertificateService;
  readonly stores: NodeObjectStores;
  readonly copies: DocumentCopyWaiter;
  readonly lostWaits: LostWaitsCache;
  /**
   * Returns the services that run although the cluster is paused, or undefined if it is not paused.
   */
  readonly released: () => ReadonlySet<string> | undefined;
}

/**
 * The hooks through which the node drives a feature. The object may have further members, which
 * the ports and the features opened after it use.
 */
export interface Feature {
  /**
   * The dependencies that the feature's admin routes need, as declared with `createRouteBuilder`.
   */
  readonly routeServices?: object;
  /** The inspectors, by name: queries that the leaders of partitions answer for this feature. */
  readonly inspectors?: Readonly<Record<string, Inspector>>;
  /** Reports the feature's current problems. The node calls it every second. */
  reportConditions?(): void;
  /** Starts background work, once the node serves requests. */
  start?(): void;
  /** Hands work over to other nodes. A stopping node calls it while it still leads partitions. */
  drain?(): Promise<void>;
  close?(): void | Promise<void>;
}

type Openers<Parts> = Readonly<Record<string, (parts: Parts) => Feature | Promise<Feature>>>;
type Opened<All extends Openers<never>> = { [Name in keyof All]: Awaited<ReturnType<All[Name]>> };
/** The intersection of the `routeServices` of all features in a union. */
type RouteServices<Each> = (
  Each extends { routeServices: infer Own }
    ? (own: Own) => void
    : never
) extends (all: infer All) => void
  ? { readonly routeServices: All }
  : never;

/** Opens features in order. The compiler checks that each one comes after those that it needs. */
export class FeatureOpener<Parts extends object> {
  /**
   * Resolves once all features are open, with the node's parts, every feature by its name, and the
   * services that their admin routes need.
   */
  readonly opened: Promise<Parts>;
  readonly #onOpen: (feature: Feature) => void;

  constructor(parts: Parts | Promise<Parts>, onOpen: (feature: Feature) => void) {
    this.opened = Promise.resolve(parts);
    this.#onOpen = onOpen;
  }

  /** Opens these features concurrently, after all earlier features. */
  open<All extends Openers<Parts>>(
    openers: All,
  ): FeatureOpener<Parts & Opened<All> & RouteServices<Opened<All>[keyof All]>> {
    const opened = this.opened.then(async (parts: Parts & Pick<Feature, "routeServices">) => {
      const outcomes = await Promise.allSettled(
        Object.entries(openers).map(async ([name, open]) => [name, await open(parts)] as const),
      );
      const named = outcomes.flatMap((each) => (each.status === "fulfilled" ? [each.value] : []));
      const routeServices = { ...parts.routeServices };
      // Report every feature that has opened, so that the node closes it even if another has
      // failed.
      for (const [, feature] of named) {
        Object.assign(routeServices, feature.routeServices);
        this.#onOpen(feature);
      }
      const failure = outcomes.find((each) => each.status === "rejected");
      if (failure !== undefined) throw failure.reason;
      return { ...parts, ...Object.fromEntries(named), routeServices };
    });
    return new FeatureOpener(opened as Promise<never>, this.#onOpen);
  }
}

/** Runs shutdown steps in order, and continues after a failure. Rejects with the first error. */
export async function runEveryStep(steps: Iterable<() => void | Promise<void>>): Promise<void> {
  const errors: unknown[] = [];
  for (const step of steps) {
    try {
      await step();
    } catch (error) {
      errors.push(error);
    }
  }
  if (errors.length > 0) throw errors[0];
}
