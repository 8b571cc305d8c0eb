/**
 * Contracts define the protobuf messages of a service's methods for gRPC clients. They are stored
 * in one metadata document. The code that reads protobuf is loaded only once a contract exists or
 * is being set.
 */

export type { ContractMethod, ContractMethods, MessageEncodings } from "./contract-methods.ts";
export type { Contract } from "./contract-registry.ts";
export { ContractRegistry } from "./contract-registry.ts";
export { ContractService } from "./contract-service.ts";
export { findHandlerName } from "./handler-name.ts";
export type { SetContractRequest } from "./read-contract.ts";
