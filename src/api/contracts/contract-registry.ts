import type { Logger } from "#base/logger";
import { type DocumentStore, VersionedDocument } from "#platform/documents/versioned-document";
import {
  CONTRACTS_DOCUMENT_BYTES_MAX,
  CONTRACTS_DOCUMENT_NAME,
  type ContractsDocument,
  decodeContracts,
  encodeContracts,
  type StoredContract,
  type StoredContracts,
} from "./contract-document.ts";
import type { ContractMethods } from "./contract-methods.ts";

export class Contract {
  readonly stored: StoredContract;
  #methods: ContractMethods | Promise<ContractMethods> | undefined;

  constructor(stored: StoredContract) {
    this.stored = stored;
  }

  /** Its methods. What reads messages is loaded with the first call that needs it. */
  methods(): ContractMethods | Promise<ContractMethods> {
    this.#methods ??= this.#open();
    return this.#methods;
  }

  async #open(): Promise<ContractMethods> {
    const { ContractMethods } = await import("./contract-methods.ts");
    const methods = new ContractMethods(this.stored);
    this.#methods = methods;
    return methods;
  }
}

/** The contracts of the cluster: one document, changed by compare-and-set. */
export class ContractRegistry {
  readonly #document: VersionedDocument<StoredContracts>;
  #contracts: ReadonlyMap<string, Contract> = new Map();

  private constructor(documents: DocumentStore, logger: Logger) {
    this.#document = new VersionedDocument<StoredContracts>({
      store: documents,
      logger,
      format: {
        name: CONTRACTS_DOCUMENT_NAME,
        empty: { contracts: [] },
        bytesMax: CONTRACTS_DOCUMENT_BYTES_MAX,
        encode: encodeContracts,
        decode: decodeContracts,
      },
      onChange: ({ contracts }) => this.#install(contracts),
    });
  }

  /** Reads the contracts, and follows every change from then on. */
  static async open(options: {
    /** `Metadata` of `#cluster`. */
    readonly documents: DocumentStore;
    readonly logger: Logger;
  }): Promise<ContractRegistry> {
    const registry = new ContractRegistry(options.documents, options.logger);
    await registry.#document.open();
    return registry;
  }

  /** The contract that a protobuf service belongs to, by the full name of that. */
  find(protobufService: string): Contract | undefined {
    return this.#contracts.get(protobufService);
  }

  /** All contracts, in the order of their services. */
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

  /** Contracts that are as they were keep what has been made of them. */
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
