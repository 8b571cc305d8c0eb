import { assert } from "#base/assert";
import { decodeJson, encodeJson } from "#base/json-bytes";

export const CONTRACTS_DOCUMENT_NAME = "schema/contracts";
/** Largest encoded document, in bytes; a change that would exceed it is refused. */
export const CONTRACTS_DOCUMENT_BYTES_MAX = 16 * 1024 * 1024;

const FORMAT_VERSION = 1;

/** The messages of a service, as they are kept. */
export interface StoredContract {
  /** Name under which the service is registered. */
  readonly service: string;
  /** Full name of the protobuf service that stands for it. */
  readonly protobufService: string;
  /** Counts from one with every replacement. */
  readonly revision: number;
  readonly updatedAtMs: number;
  /** By method: the field that holds the key, as a path of names in the `.proto` file. */
  readonly keys: Readonly<Record<string, string>>;
  /** Of these, what was said when the contract was set; it holds for the next one as well. */
  readonly keySettings: readonly string[];
  /** A `FileDescriptorSet` in base64, with what the service needs and nothing else. */
  readonly descriptorSet: string;
}

/** All contracts, in the order of their services. Never changed in place. */
export type ContractsDocument = readonly StoredContract[];

/** What is stored, with what only a newer build knows. */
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
