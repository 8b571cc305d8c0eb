import { assert } from "#base/assert";
import { decodeJson, encodeJson } from "#base/json-bytes";

export const CONTRACTS_DOCUMENT_NAME = "schema/contracts";
/** Largest encoded document, in bytes; a change that would exceed it is refused. */
export const CONTRACTS_DOCUMENT_BYTES_MAX = 16 * 1024 * 1024;

const FORMAT_VERSION = 1;

/** The stored form of a contract, which defines the protobuf messages of a service. */
export interface StoredContract {
  /** Name under which the service is registered. */
  readonly service: string;
  /** Full name of the protobuf service that gRPC clients call to reach the service. */
  readonly protobufService: string;
  /** Starts at 1, and increases with every replacement. */
  readonly revision: number;
  readonly updatedAtMs: number;
  /**
   * For each method, the request field that holds the key, as a path of names in the `.proto` file.
   */
  readonly keys: Readonly<Record<string, string>>;
  /**
   * The key fields that were given explicitly when the contract was set. They carry over to its
   * next revision.
   */
  readonly keySettings: readonly string[];
  /** A `FileDescriptorSet` in base64, reduced to the files that the service needs. */
  readonly descriptorSet: string;
}

/** All contracts, sorted by service name. The list is never changed in place. */
export type ContractsDocument = readonly StoredContract[];

/** The stored document. It also keeps any fields that only a newer version knows. */
export interface StoredContracts {
  readonly contracts: ContractsDocument;
}

export function encodeContracts(stored: StoredContracts): Uint8Array {
  return encodeJson({ formatVersion: FORMAT_VERSION, ...stored });
}

/** Decodes what `encodeContracts` wrote; no other code writes this document. */
export function decodeContracts(contents: Uint8Array): StoredContracts {
  const { formatVersion, ...stored } = decodeJson(contents) as {
    readonly formatVersion: number;
  } & StoredContracts;
  assert(formatVersion === FORMAT_VERSION, "the contracts have a known format version");
  return stored;
}
