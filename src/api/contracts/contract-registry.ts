import { assertPresent } from "#base/assert";
import type { Logger } from "#base/logger";
import type { HandlerContractLookups } from "#core/model/json/contract-path";
import { type DocumentStore, VersionedDocument } from "#platform/documents/versioned-document";
import type { ServiceContract } from "#runtime/schema/contract-templates";
import {
  CONTRACTS_DOCUMENT_BYTES_MAX,
  CONTRACTS_DOCUMENT_NAME,
  type ContractsDocument,
  decodeContracts,
  encodeContracts,
  type StoredContract,
  type StoredContracts,
} from "./contract-document.ts";
import type { ContractMethod, ContractMethods } from "./contract-methods.ts";
import { findHandlerName, normaliseMethodName } from "./handler-name.ts";

/** The lazily loaded module that parses protobuf. A node loads it with its first contract. */
let library: typeof import("./contract-methods.ts") | undefined;

/**
 * Loads the protobuf module. Flow-control templates read contracts synchronously, so the module
 * must be loaded before any contract exists.
 */
export async function loadProtobufLibrary(): Promise<void> {
  library ??= await import("./contract-methods.ts");
}

function whenReadable<Value>({ contracts }: StoredContracts, value: Value): Value | Promise<Value> {
  return library !== undefined || contracts.length === 0
    ? value
    : loadProtobufLibrary().then(() => value);
}

/** A stored contract, whose descriptors are parsed on first use. */
export class Contract implements ServiceContract {
  readonly stored: StoredContract;
  #methods: ContractMethods | undefined;
  #byPlainName: ReadonlyMap<string, readonly ContractMethod[]> | undefined;

  constructor(stored: StoredContract) {
    this.stored = stored;
  }

  /** Returns the contract's methods. The first call parses the descriptors. */
  methods(): ContractMethods {
    const { ContractMethods } = assertPresent(library, "it is loaded before a contract is made");
    this.#methods ??= new ContractMethods(this.stored);
    return this.#methods;
  }

  messagesOf(handler: string, handlers: readonly string[]): HandlerContractLookups | undefined {
    this.#byPlainName ??= Map.groupBy(this.methods().all(), ({ name }) =>
      normaliseMethodName(name),
    );
    const calling = (this.#byPlainName.get(normaliseMethodName(handler)) ?? []).filter(
      ({ name, isStreaming }) => !isStreaming && findHandlerName(handlers, name) === handler,
    );
    return (calling.find(({ name }) => name === handler) ?? calling[0])?.messages;
  }
}

export interface ContractRegistryOptions {
  /** The cluster's `Metadata` store. */
  readonly documents: DocumentStore;
  readonly logger: Logger;
  /** Receives the contracts by service name, at startup and after each change. */
  readonly onChange?: (contracts: ReadonlyMap<string, Contract>) => void;
}

/** The contracts of the cluster: one document, changed by compare-and-set. */
export class ContractRegistry {
  readonly #document: VersionedDocument<StoredContracts>;
  #contracts: ReadonlyMap<string, Contract> = new Map();

  private constructor({ documents, logger, onChange }: ContractRegistryOptions) {
    this.#document = new VersionedDocument<StoredContracts>({
      store: documents,
      logger,
      format: {
        name: CONTRACTS_DOCUMENT_NAME,
        empty: { contracts: [] },
        bytesMax: CONTRACTS_DOCUMENT_BYTES_MAX,
        encode: (stored) => whenReadable(stored, encodeContracts(stored)),
        decode: (contents) => {
          const stored = decodeContracts(contents);
          return whenReadable(stored, stored);
        },
      },
      onChange: ({ contracts }) => {
        this.#install(contracts);
        onChange?.(new Map(this.all().map((contract) => [contract.stored.service, contract])));
      },
    });
  }

  /** Reads the contracts, and follows every change from then on. */
  static async open(options: ContractRegistryOptions): Promise<ContractRegistry> {
    const registry = new ContractRegistry(options);
    await registry.#document.open();
    return registry;
  }

  /** Returns the contract of a protobuf service, given that service's full name. */
  find(protobufService: string): Contract | undefined {
    return this.#contracts.get(protobufService);
  }

  /** Returns all contracts, sorted by service name. */
  all(): readonly Contract[] {
    return [...this.#contracts.values()];
  }

  /**
   * Applies a change to the latest contracts, and stores them.
   *
   * @throws ServerError `REGISTRY_BUSY`, `REGISTRY_FULL`, or whatever the change throws
   */
  change<Result>(
    change: (contracts: ContractsDocument) => {
      readonly contracts: ContractsDocument;
      readonly result: Result;
    },
  ): Promise<Result> {
    return this.#document.change((present) => {
      const { contracts, result } = change(present.contracts);
      const isSame = contracts === present.contracts;
      return { content: isSame ? present : { ...present, contracts }, result };
    });
  }

  close(): void {
    this.#document.close();
  }

  /**
   * Replaces the contracts in memory. An unchanged contract keeps its `Contract` object, so that
   * its descriptors are not parsed again.
   */
  #install(contracts: ContractsDocument): void {
    const before = this.#contracts;
    this.#contracts = new Map(
      contracts.map((stored) => {
        const known = before.get(stored.protobufService);
        const isKnown = known !== undefined && isSame(known.stored, stored);
        return [stored.protobufService, isKnown ? known : new Contract(stored)];
      }),
    );
  }
}

function isSame(left: StoredContract, right: StoredContract): boolean {
  return (
    left.service === right.service &&
    left.revision === right.revision &&
    left.updatedAtMs === right.updatedAtMs &&
    left.descriptorSet === right.descriptorSet
  );
}
