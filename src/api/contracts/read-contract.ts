/** Builds a contract from a descriptor set. This module is loaded when a contract is first set. */
import type { DescService } from "@bufbuild/protobuf";
import { WireFormatError } from "#base/byte-reader";
import { ServerError } from "#core/errors/index";
import type { StoredContract } from "./contract-document.ts";
import {
  buildProtobufRegistry,
  decodeFileWithImports,
  encodeServiceDescriptorSet,
} from "./contract-files.ts";
import { ContractMethods } from "./contract-methods.ts";
import { findBreakingChanges } from "./find-breaking-changes.ts";
import { findKeyFields } from "./key-field.ts";
import { linkDescriptorFiles } from "./link-files.ts";
import { type RawDescriptorFile, readRawDescriptorFiles } from "./raw-files.ts";

/**
 * Maximum size of the descriptors that a service needs. Parsing this many bytes takes half a
 * second.
 */
const NEEDED_BYTES_MAX = 1024 * 1024;
/** Maximum problems that an error lists. */
const NAMED_PROBLEMS_MAX = 50;

/** A request to set the contract of a service. */
export interface SetContractRequest {
  /** Name under which the service is registered. */
  readonly service: string;
  /**
   * Full name of the protobuf service. If undefined, it is inferred from the name of the service.
   */
  readonly protobufService: string | undefined;
  /**
   * The paths of the request fields that hold the object or workflow key. If undefined, the
   * previous contract's settings stay.
   */
  readonly keys: readonly string[] | undefined;
  /** The contract's protobuf definitions, as an encoded `FileDescriptorSet`. */
  readonly descriptorSet: Uint8Array;
  readonly isForced: boolean;
}

/**
 * Builds a service's contract from a descriptor set. Unless the request is forced, it must be
 * compatible with the previous contract, `before`.
 * @throws ServerError `CONTRACT_INVALID`, `CONTRACT_INCOMPATIBLE`
 */
export function buildContract(
  request: SetContractRequest,
  before: StoredContract | undefined,
  nowMs: number,
): StoredContract {
  const raw = readSet(request.descriptorSet);
  const protobufService = chooseService(raw, request, before?.protobufService);
  const file = raw.find(({ services }) => services.includes(protobufService)) as RawDescriptorFile;
  const registry = buildProtobufRegistry(decodeFileWithImports(raw, file));
  const service = registry.getService(protobufService) as DescService;
  const keySettings = request.keys?.filter((key) => key !== "") ?? before?.keySettings ?? [];
  const isKept = request.keys === undefined;
  const keys = findKeyFields(service, { settings: keySettings, isKept, registry });
  if (before !== undefined && !request.isForced) requireCompatible(before, { service, keys });
  const needed = encodeServiceDescriptorSet(registry, service);
  if (needed.length > NEEDED_BYTES_MAX) {
    const text =
      `the messages of ${protobufService} take ${needed.length} bytes to describe, and may take ` +
      `${NEEDED_BYTES_MAX}; build the set from the files that the service needs`;
    throw new ServerError("CONTRACT_INVALID", text);
  }
  const contract = {
    ...before,
    service: request.service,
    protobufService,
    revision: (before?.revision ?? 0) + 1,
    updatedAtMs: nowMs,
    keys,
    keySettings,
    descriptorSet: Buffer.from(needed).toString("base64"),
  };
  // Parse the new contract once now, so that any error surfaces here and not during calls.
  new ContractMethods(contract);
  return contract;
}

function readSet(bytes: Uint8Array): readonly RawDescriptorFile[] {
  const start = Buffer.from(bytes.subarray(0, 1_000)).toString("latin1");
  if (/^\s*(\/\/|\/\*|syntax\b|edition\b|package\b)/.test(start)) {
    throw invalid("this is a .proto file, and not a descriptor set");
  }
  try {
    const given = readRawDescriptorFiles(bytes);
    const isLinked = given.some(({ dependencies }) => dependencies.length > 0);
    const files = isLinked ? given : readRawDescriptorFiles(linkDescriptorFiles(bytes));
    if (files.some(({ services }) => services.length > 0)) return files;
  } catch (error) {
    if (!(error instanceof WireFormatError)) throw error;
    throw invalid(`this is no descriptor set: ${error.message}`);
  }
  throw invalid("the descriptor set has no service");
}

/** @throws ServerError if the request does not identify exactly one protobuf service */
function chooseService(
  files: readonly RawDescriptorFile[],
  { service, protobufService }: SetContractRequest,
  before: string | undefined,
): string {
  const names = files.flatMap(({ services }) => services);
  const list = names.join(", ");
  if (protobufService !== undefined) {
    if (names.includes(protobufService)) return protobufService;
    throw invalid(`the descriptor set has no service ${protobufService}, but ${list}`);
  }
  const known = names.find((name) => name === before || name === service);
  if (known !== undefined) return known;
  const simple = names.filter((name) => simpleNameOf(name) === simpleNameOf(service));
  const candidates = simple.length === 0 ? names : simple;
  if (candidates.length === 1) return candidates[0] as string;
  const how = "name one of them as protobuf_service, which the command has as --protobuf-service";
  throw invalid(`several services could stand for '${service}': ${list}; ${how}`);
}

function simpleNameOf(name: string): string {
  return name.slice(name.lastIndexOf(".") + 1);
}

function requireCompatible(
  before: StoredContract,
  after: Parameters<typeof findBreakingChanges>[1],
): void {
  const { service } = new ContractMethods(before);
  const problems = findBreakingChanges({ service, keys: before.keys }, after);
  if (problems.length === 0) return;
  const named = problems.slice(0, NAMED_PROBLEMS_MAX).map((problem) => `\n- ${problem}`);
  const rest = problems.length - named.length;
  const more = rest > 0 ? `\n- and ${rest} more` : "";
  const text = `the new contract of '${before.service}' does not fit the present one:`;
  throw new ServerError("CONTRACT_INCOMPATIBLE", `${text}${named.join("")}${more}`, {
    details: { problems },
  });
}

function invalid(text: string): ServerError {
  return new ServerError("CONTRACT_INVALID", text);
}
