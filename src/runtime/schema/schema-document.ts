import { assert } from "#base/assert";
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { HandlerType, ManifestHandler, ManifestService } from "#core/model/index";
import type { Release } from "./release.ts";
import type { ResolvedDeployment } from "./types.ts";

/** Largest encoded registry, in bytes; a change that would exceed it is refused. */
export const SCHEMA_DOCUMENT_BYTES_MAX = 16 * 1024 * 1024;

const FORMAT_VERSION = 1;

/** A handler as the registry stores it: its validated entry from the manifest. */
export interface StoredHandler extends ManifestHandler {
  readonly type: HandlerType;
}

/** A revision of a service; `options` carry the modifications made by an operator. */
export interface StoredService extends ManifestService {
  readonly revision: number;
  /** The names of the options that an operator has set since the revision was registered. */
  readonly operatorOptions?: readonly string[] | undefined;
  /**
   * Set if `expires_after` comes from Stet, not from an operator: when this earlier revision became
   * the latest again, Stet kept the longer time of the revision that it replaced.
   */
  readonly isTimeKept?: true | undefined;
  readonly handlers: readonly StoredHandler[];
}

/** A registered deployment with its services. */
export interface StoredDeployment extends ResolvedDeployment {
  readonly metadata: Readonly<Record<string, string>>;
  readonly sdkVersion?: string | undefined;
  readonly createdAtMs: number;
  readonly services: readonly StoredService[];
  /**
   * Set if the deployment's gradual release has not been promoted. The deployment takes its share
   * of new calls while the release runs, and no new calls afterwards.
   */
  readonly isHeld?: true | undefined;
}

/**
 * A removed deployment that accepted calls may still need. It keeps the connection settings and the
 * handlers' options, but not descriptive fields such as documentation.
 */
export interface RemovedDeployment extends StoredDeployment {
  readonly removedAtMs: number;
}

/** The stored document with all deployments and releases. It is immutable. */
export interface SchemaDocument {
  readonly deployments: readonly StoredDeployment[];
  /**
   * Removed deployments, in order of removal. They get no new calls, but may still get calls that
   * were accepted earlier.
   */
  readonly removed: readonly RemovedDeployment[];
  /** The releases, ordered by start time. */
  readonly releases?: readonly Release[];
}

export const EMPTY_SCHEMA_DOCUMENT: SchemaDocument = { deployments: [], removed: [] };

/** Replaces the deployment with the same id, keeping its position, or appends a new one. */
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

/** @param write converts a deployment to its stored form */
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
 * Decodes what `encodeSchemaDocument` wrote. Preserves fields that a newer version added, at every
 * level of the document.
 */
export function decodeSchemaDocument(
  contents: Uint8Array,
  read: (stored: unknown) => StoredDeployment,
): SchemaDocument {
  // Only this module writes the document, so its shape is not validated again.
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
