import { assert } from "#base/assert";
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { HandlerType, ManifestHandler, ManifestService } from "#core/model/index";
import type { Release } from "./release.ts";
import type { ResolvedDeployment } from "./types.ts";

/** Largest encoded registry, in bytes; a change that would exceed it is refused. */
export const SCHEMA_DOCUMENT_BYTES_MAX = 16 * 1024 * 1024;

const FORMAT_VERSION = 1;

/** A handler as it is kept: what the manifest said, checked. */
export interface StoredHandler extends ManifestHandler {
  readonly type: HandlerType;
}

/** A revision of a service; `options` carry the modifications made by an operator. */
export interface StoredService extends ManifestService {
  readonly revision: number;
  /** Names of those that an operator has set since the revision was registered. */
  readonly operatorOptions?: readonly string[] | undefined;
  /** Its `expires_after` is not an operator's: Stet has kept it through a rollback. */
  readonly isTimeKept?: true | undefined;
  readonly handlers: readonly StoredHandler[];
}

/** A registered deployment with its services. */
export interface StoredDeployment extends ResolvedDeployment {
  readonly metadata: Readonly<Record<string, string>>;
  readonly sdkVersion?: string | undefined;
  readonly createdAtMs: number;
  readonly services: readonly StoredService[];
  /** Its release has not been promoted: it takes its share while that runs, and then no call. */
  readonly isHeld?: true | undefined;
}

/**
 * A deployment that was removed while calls may need it: how to reach it, and the options of its
 * handlers. What only describes them is left out.
 */
export interface RemovedDeployment extends StoredDeployment {
  readonly removedAtMs: number;
}

/** Everything that is registered. Never changed in place. */
export interface SchemaDocument {
  readonly deployments: readonly StoredDeployment[];
  /** No new call goes there; those that were accepted before still may. In order of removal. */
  readonly removed: readonly RemovedDeployment[];
  /** In the order of their starts. */
  readonly releases?: readonly Release[];
}

export const EMPTY_SCHEMA_DOCUMENT: SchemaDocument = { deployments: [], removed: [] };

/** Replaces a deployment in its place, or adds it at the end. */
export function withDeployment(
  document: SchemaDocument,
  deployment: StoredDeployment,
): SchemaDocument {
  const isKnown = document.deployments.some(({ id }) => id === deployment.id);
  return {
    ...document,
    deployments: isKnown
      ? document.deployments.map((other) => (other.id === deployment.id ? deployment : other))
      : [...document.deployments, deployment],
  };
}

/** @param write gives the stored form of a deployment */
export function encodeSchemaDocument(
  { removed, ...document }: SchemaDocument,
  write: (deployment: StoredDeployment) => unknown,
): Uint8Array {
  const stored = {
    formatVersion: FORMAT_VERSION,
    ...document,
    deployments: document.deployments.map(write),
    removed: removed.length === 0 ? undefined : removed.map(write),
  };
  return encodeJson(stored);
}

/**
 * Decodes what `encodeSchemaDocument` wrote. Fields that only a newer build knows stay in the
 * document, and in all that it holds.
 */
export function decodeSchemaDocument(
  contents: Uint8Array,
  read: (stored: unknown) => StoredDeployment,
): SchemaDocument {
  // Only this module writes the document, so that its shape is an invariant and not checked again.
  const stored = decodeJson(contents) as Partial<SchemaDocument> & {
    formatVersion: number;
  };
  const { formatVersion, deployments = [], removed = [], ...unknown } = stored;
  assert(formatVersion === FORMAT_VERSION, "the registry has a known format version");
  return {
    ...unknown,
    deployments: deployments.map(read),
    removed: removed.map(read) as RemovedDeployment[],
  };
}
