/**
 * gRPC reflection, with which clients without a `.proto` file discover the services and their
 * messages. Each registered service appears as a gRPC service, with a method for each handler.
 */

import type { Contract } from "#api/contracts/index";
import { createMessageLookup } from "#core/messages/proto-codec";
import errorDetails from "#proto/error_details.json" with { type: "json" };
import health from "#proto/health.json" with { type: "json" };
import ingress from "#proto/ingress.json" with { type: "json" };
import reflection from "#proto/reflection.json" with { type: "json" };
import struct from "#proto/struct.json" with { type: "json" };
import wrappers from "#proto/wrappers.json" with { type: "json" };
import type { HandlerCache } from "#runtime/calls/handler-cache";
import { mayAllowService, type TokenRestrictions } from "#security/permissions/token-restrictions";
import type { ContractSource, RouteEnvironment } from "../http/environment.ts";
import {
  buildFileDescriptor,
  type EncodedFileDescriptor,
  type ProtoMethod,
  type ProtoNamespace,
  protoDeclarationsOf,
} from "./descriptors.ts";
import { clientMessageCodec } from "./ingress-message.ts";
import { grpcNameOf } from "./method-names.ts";
import { inputPayloadFormOf, outputPayloadFormOf, type PayloadForm } from "./payload-form.ts";

const STRUCT_FILE = "google/protobuf/struct.proto";
const WRAPPERS_FILE = "google/protobuf/wrappers.proto";
const NOT_FOUND = 5;
const UNIMPLEMENTED = 12;

const findMessage = createMessageLookup(reflection);
const requestMessage = clientMessageCodec(
  findMessage<ReflectionRequest>("grpc.reflection.v1.ServerReflectionRequest"),
);
const responseMessage = findMessage<ReflectionResponse>(
  "grpc.reflection.v1.ServerReflectionResponse",
);

/** A reflection request, with the field names of `reflection.proto`. */
interface ReflectionRequest {
  readonly host: string;
  readonly file_by_filename: string;
  readonly file_containing_symbol: string;
  readonly list_services: string;
}

type ReflectionResponse = { readonly [name: string]: unknown };

/**
 * Returns the descriptors of the built-in services. The v1alpha package of reflection has the same
 * messages as v1.
 */
function builtInFiles(): readonly EncodedFileDescriptor[] {
  const file = (
    name: string,
    pkg: string,
    json: ProtoNamespace,
    source = pkg,
  ): EncodedFileDescriptor =>
    buildFileDescriptor({
      name,
      package: pkg,
      dependencies: json === ingress ? [STRUCT_FILE] : [],
      declarations: protoDeclarationsOf(json, source),
    });
  return [
    file(STRUCT_FILE, "google.protobuf", struct),
    file(WRAPPERS_FILE, "google.protobuf", wrappers),
    file("stet/ingress/v1/ingress.proto", "stet.ingress.v1", ingress),
    file("google/rpc/error_details.proto", "google.rpc", errorDetails),
    file("grpc/health/v1/health.proto", "grpc.health.v1", health),
    file("grpc/reflection/v1/reflection.proto", "grpc.reflection.v1", reflection),
    file(
      "grpc/reflection/v1alpha/reflection.proto",
      "grpc.reflection.v1alpha",
      reflection,
      "grpc.reflection.v1",
    ),
  ];
}

export class GrpcReflectionService {
  readonly #handlers: HandlerCache;
  readonly #contracts: ContractSource | undefined;
  readonly #limits: TokenRestrictions | undefined;
  readonly #builtInServices: readonly string[];
  #builtIn: readonly EncodedFileDescriptor[] | undefined;

  constructor(
    { handlers, contracts, limits }: Pick<RouteEnvironment, "handlers" | "contracts" | "limits">,
    builtInServices: readonly string[],
  ) {
    this.#handlers = handlers;
    this.#contracts = contracts;
    this.#limits = limits;
    this.#builtInServices = builtInServices;
  }

  answer(received: Uint8Array): Uint8Array {
    const request = requestMessage.decode(received);
    return responseMessage.encode({
      valid_host: request.host,
      original_request: request,
      ...(this.#answerFromContracts(request) ?? this.#answer(request)),
    });
  }

  /** Looks for the file in the contracts, unless a built-in file has that name. */
  #answerFromContracts({
    file_by_filename: fileByName = "",
    file_containing_symbol: fileBySymbol = "",
  }: Partial<ReflectionRequest>): ReflectionResponse | undefined {
    this.#builtIn ??= builtInFiles();
    if (this.#builtIn.some(({ name }) => name === fileByName)) return undefined;
    for (const contract of this.#knownContracts()) {
      const { files } = contract.methods();
      const named = files.byName(fileByName);
      const found = named === undefined ? files.bySymbol(fileBySymbol) : [named];
      if (found !== undefined) return filesResponse(found);
    }
    return undefined;
  }

  #answer(request: Partial<ReflectionRequest>): ReflectionResponse {
    const { file_by_filename: fileByName, file_containing_symbol: fileBySymbol } = request;
    if (request.list_services !== undefined) {
      const own = this.#serviceNames().filter((name) => this.#isCallable(name));
      const contracts = this.#knownContracts().map(({ stored }) => stored.protobufService);
      const all = new Set([...own.map(grpcNameOf), ...contracts, ...this.#builtInServices]);
      const names = [...all].sort();
      return { list_services_response: { service: names.map((name) => ({ name })) } };
    }
    if (fileByName !== undefined) return this.#fileOr(this.#findByName(fileByName), fileByName);
    if (fileBySymbol !== undefined) {
      return this.#fileOr(this.#findBySymbol(fileBySymbol), fileBySymbol);
    }
    return errorResponse(UNIMPLEMENTED, "there are no extensions here");
  }

  #fileOr(file: EncodedFileDescriptor | undefined, name: string): ReflectionResponse {
    if (file === undefined) return errorResponse(NOT_FOUND, `${name} is unknown`);
    return filesResponse([file.bytes]);
  }

  #findByName(name: string): EncodedFileDescriptor | undefined {
    this.#builtIn ??= builtInFiles();
    const builtIn = this.#builtIn.find((file) => file.name === name);
    if (builtIn !== undefined) return builtIn;
    const service = this.#serviceNames().find((each) => fileNameOf(each) === name);
    return service === undefined ? undefined : this.#describe(service);
  }

  /**
   * Finds the file that declares a symbol, which may name a service, a message, or a member of
   * either.
   */
  #findBySymbol(symbol: string): EncodedFileDescriptor | undefined {
    this.#builtIn ??= builtInFiles();
    const isPartOf = (name: string): boolean => symbol === name || symbol.startsWith(`${name}.`);
    const builtIn = this.#builtIn.find(({ symbols }) => symbols.some(isPartOf));
    if (builtIn !== undefined) return builtIn;
    const service = this.#serviceNames().find((name) => isPartOf(grpcNameOf(name)));
    return service === undefined ? undefined : this.#describe(service);
  }

  #serviceNames(): readonly string[] {
    return this.#handlers.serviceNames().filter((name) => mayAllowService(this.#limits, name));
  }

  #knownContracts(): readonly Contract[] {
    const all = this.#contracts?.all() ?? [];
    return all.filter(({ stored }) => mayAllowService(this.#limits, stored.service));
  }

  #describe(service: string): EncodedFileDescriptor {
    const fullName = grpcNameOf(service);
    const dot = fullName.lastIndexOf(".");
    return buildFileDescriptor({
      name: fileNameOf(service),
      package: fullName.slice(0, Math.max(dot, 0)),
      dependencies: [STRUCT_FILE, WRAPPERS_FILE],
      declarations: { [fullName.slice(dot + 1)]: { methods: this.#methodsOf(service) } },
    });
  }

  /** Returns whether a service has a public handler. Reflection lists only such services. */
  #isCallable(name: string): boolean {
    return Object.keys(this.#methodsOf(name)).length > 0;
  }

  #methodsOf(name: string): Readonly<Record<string, ProtoMethod>> {
    const service = this.#handlers.service(name);
    if (service === undefined) return {};
    const methods = this.#handlers.handlerNames(name).flatMap((handler) => {
      const entry = this.#handlers.handler(service, handler);
      if (entry?.resolved.options.public !== true) return [];
      const requestType = typeOf(inputPayloadFormOf(entry));
      const responseType = typeOf(outputPayloadFormOf(entry));
      return [[grpcNameOf(handler), { requestType, responseType }] as const];
    });
    return Object.fromEntries(methods);
  }
}

function filesResponse(files: readonly Uint8Array[]): ReflectionResponse {
  return { file_descriptor_response: { file_descriptor_proto: files } };
}

function errorResponse(code: number, message: string): ReflectionResponse {
  return { error_response: { error_code: code, error_message: message } };
}

function typeOf(form: PayloadForm): string {
  return form === "json" ? "google.protobuf.Value" : "google.protobuf.BytesValue";
}

function fileNameOf(service: string): string {
  return `${grpcNameOf(service).replaceAll(".", "/")}.proto`;
}
