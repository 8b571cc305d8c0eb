/**
 * Sets, shows and removes contracts, on behalf of the admin API, the CLI and the contract folder.
 */

import type { Clock } from "#base/clock";
import type { ContractMethodReport, ContractReport } from "#core/api-types/operators";
import { ServerError } from "#core/errors/index";
import { findContractWarnings, type SchemaSnapshot } from "#runtime/schema/index";
import type { ContractsDocument, StoredContract } from "./contract-document.ts";
import { Contract, type ContractRegistry, loadProtobufLibrary } from "./contract-registry.ts";
import { findHandlerName } from "./handler-name.ts";
import type { SetContractRequest } from "./read-contract.ts";

/** Protobuf packages of the server's built-in services. */
const RESERVED = /^(stet\.|grpc\.(health|reflection)\.|dev\.restate\.)/;

export class ContractService {
  readonly #contracts: ContractRegistry;
  readonly #schema: () => SchemaSnapshot;
  readonly #clock: Clock;

  constructor(options: {
    readonly contracts: ContractRegistry;
    readonly schema: () => SchemaSnapshot;
    readonly clock: Clock;
  }) {
    this.#contracts = options.contracts;
    this.#schema = options.schema;
    this.#clock = options.clock;
  }

  /**
   * Sets or replaces the contract of a service. Setting an identical contract changes nothing.
   *
   * @throws ServerError `CONTRACT_INVALID`, `CONTRACT_INCOMPATIBLE`, `REGISTRY_FULL`
   */
  async set(request: SetContractRequest, isDryRun: boolean): Promise<ContractReport> {
    const { buildContract } = await import("./read-contract.ts");
    await loadProtobufLibrary();
    const nowMs = this.#clock.nowMs();
    const contract = await this.#contracts.change((contracts) => {
      const before = contracts.find(({ service }) => service === request.service);
      const after = buildContract(request, before, nowMs);
      requireFreeName(contracts, after);
      this.#requireKeyed(after, request);
      const isUnchanged = before !== undefined && saysTheSame(before, after);
      const next = isDryRun || isUnchanged ? contracts : withContract(contracts, after);
      return { contracts: next, result: isUnchanged ? before : after };
    });
    return this.#report(new Contract(contract));
  }

  /** @throws ServerError `CONTRACT_NOT_FOUND` */
  async show(service: string): Promise<ContractReport> {
    const contract = this.#contracts.all().find(({ stored }) => stored.service === service);
    if (contract === undefined) throw notFound(service);
    return this.#report(contract);
  }

  async list(): Promise<readonly ContractReport[]> {
    return this.#contracts.all().map((contract) => this.#report(contract));
  }

  /**
   * Removes a contract, after which clients can no longer call its protobuf service.
   *
   * @throws ServerError `CONTRACT_NOT_FOUND`
   */
  remove(service: string): Promise<void> {
    return this.#contracts.change((contracts) => {
      const rest = contracts.filter((contract) => contract.service !== service);
      if (rest.length === contracts.length) throw notFound(service);
      return { contracts: rest, result: undefined };
    });
  }

  #requireKeyed({ service }: StoredContract, { keys = [] }: SetContractRequest): void {
    const isKeyless = this.#schema().serviceType(service) === "service";
    if (!isKeyless || keys.every((key) => key === "")) return;
    const text = `'${service}' is a service without keys: leave out the field for them`;
    throw new ServerError("CONTRACT_INVALID", text);
  }

  #report(contract: Contract): ContractReport {
    const { service, protobufService, revision, updatedAtMs } = contract.stored;
    const handlers = this.#schema().handlerNames(service);
    const methods = contract
      .methods()
      .all()
      .map((method) => ({
        name: method.name,
        handler: findHandlerName(handlers, method.name),
        input: method.inputType,
        output: method.outputType,
        key: method.key,
        isStreaming: method.isStreaming,
      }));
    const isKeyed = this.#schema().serviceType(service) !== "service";
    const remarks = [
      ...remarksOn({ service, isKeyed, handlers }, methods),
      ...findContractWarnings(this.#schema(), service, contract),
    ];
    return { service, protobufService, revision, updatedAtMs, methods, remarks };
  }
}

interface ServiceInfo {
  readonly service: string;
  /** True for a virtual object or workflow, whose calls need a key. */
  readonly isKeyed: boolean;
  readonly handlers: readonly string[];
}

function remarksOn(
  { service, isKeyed, handlers }: ServiceInfo,
  methods: readonly ContractMethodReport[],
): readonly string[] {
  const streaming = methods.filter(({ isStreaming }) => isStreaming).map(({ name }) => name);
  const remarks: string[] = [];
  if (streaming.length > 0) {
    remarks.push(`Streams are not supported, so that calls are refused: ${streaming.join(", ")}`);
  }
  if (handlers.length === 0) return [...remarks, `No service '${service}' is registered yet`];
  const idle = methods.filter(({ handler, isStreaming }) => handler === undefined && !isStreaming);
  if (idle.length > 0) {
    remarks.push(`Methods without a handler: ${idle.map(({ name }) => name).join(", ")}`);
  }
  const silent = handlers.filter((name) => methods.every(({ handler }) => handler !== name));
  if (silent.length > 0) remarks.push(`Handlers without a method: ${silent.join(", ")}`);
  const keyless = methods.filter(({ handler, key }) => handler !== undefined && key === undefined);
  if (isKeyed && keyless.length > 0) {
    const names = keyless.map(({ name }) => name).join(", ");
    remarks.push(`No field has the key, so that clients send it as metadata, stet-key: ${names}`);
  }
  return remarks;
}

function requireFreeName(contracts: ContractsDocument, after: StoredContract): void {
  const { protobufService, service } = after;
  if (RESERVED.test(protobufService)) {
    const text = `${protobufService} is in a package of the server's own services`;
    throw new ServerError("CONTRACT_INVALID", text);
  }
  const other = contracts.find((contract) => contract.protobufService === protobufService);
  if (other === undefined || other.service === service) return;
  const text = `${protobufService} stands for the service '${other.service}' already`;
  throw new ServerError("CONTRACT_INVALID", text);
}

function saysTheSame(left: StoredContract, right: StoredContract): boolean {
  return (
    left.protobufService === right.protobufService &&
    left.descriptorSet === right.descriptorSet &&
    JSON.stringify([left.keys, left.keySettings]) ===
      JSON.stringify([right.keys, right.keySettings])
  );
}

function withContract(contracts: ContractsDocument, after: StoredContract): ContractsDocument {
  return [...contracts.filter(({ service }) => service !== after.service), after].toSorted(
    (left, right) => (left.service < right.service ? -1 : 1),
  );
}

function notFound(service: string): ServerError {
  return new ServerError("CONTRACT_NOT_FOUND", `The service '${service}' has no contract`);
}
