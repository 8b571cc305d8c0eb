/**
 * Converts the messages of a contract during calls, between protobuf for clients and proto3 JSON
 * for handlers.
 */
import {
  type DescMessage,
  type DescMethod,
  type DescService,
  type FileRegistry,
  fromBinary,
  type JsonValue,
  type Message,
  toBinary,
} from "@bufbuild/protobuf";
import { FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt";
import { assert } from "#base/assert";
import { printJson } from "#base/json-text";
import type { HandlerContractLookups } from "#core/model/json/contract-path";
import type { StoredContract } from "./contract-document.ts";
import { buildProtobufRegistry } from "./contract-files.ts";
import { FileDescriptorLookup } from "./described-files.ts";
import { resolveContractFieldPath } from "./field-paths.ts";
import { findFieldPath } from "./key-field.ts";
import { ProtobufJsonConverter } from "./message-json.ts";
import { checkDecodedSize } from "./message-size.ts";
import { withPlainFieldMasks } from "./plain-masks.ts";

/** The encodings that the client and the handler use for a message. */
export interface MessageEncodings {
  /** The client writes messages as JSON. */
  readonly isJson: boolean;
  /**
   * The handler takes or returns the message as protobuf, because it declares a content type other
   * than JSON.
   */
  readonly isBinaryInside: boolean;
}

export interface DecodedContractInput {
  readonly payload: Uint8Array;
  /**
   * The key of the called object or workflow, from the message's key field. Undefined if there is
   * none.
   */
  readonly key: string | undefined;
}

export class ContractMethods {
  readonly registry: FileRegistry;
  readonly service: DescService;
  readonly #methods: ReadonlyMap<string, ContractMethod>;

  constructor({ descriptorSet, protobufService, keys }: StoredContract) {
    const bytes = Buffer.from(descriptorSet, "base64");
    const set = fromBinary(FileDescriptorSetSchema, bytes);
    this.registry = buildProtobufRegistry(set);
    const service = this.registry.getService(protobufService);
    assert(service !== undefined, "a contract holds its service");
    this.service = service;
    const plainSet = withPlainFieldMasks(set);
    const registry = plainSet === undefined ? this.registry : buildProtobufRegistry(plainSet);
    const json = new ProtobufJsonConverter(registry);
    const forms = registry.getService(protobufService)?.method ?? {};
    this.#methods = new Map(
      service.methods.map((method) => {
        const form = forms[method.localName] ?? method;
        return [method.name, new ContractMethod(method, { form, json, key: keys[method.name] })];
      }),
    );
  }

  get files(): FileDescriptorLookup {
    return new FileDescriptorLookup(this.registry);
  }

  find(name: string): ContractMethod | undefined {
    return this.#methods.get(name);
  }

  all(): readonly ContractMethod[] {
    return [...this.#methods.values()];
  }
}

interface MethodParts {
  readonly form: DescMethod;
  readonly json: ProtobufJsonConverter;
  readonly key: string | undefined;
}

/** One method of a contract. Converts its messages to JSON and back. */
export class ContractMethod {
  readonly name: string;
  readonly isStreaming: boolean;
  /** False if the input message has no fields, as with `google.protobuf.Empty`. */
  readonly hasInput: boolean;
  readonly inputType: string;
  readonly outputType: string;
  /** Path of the field that holds the key, with the names of the `.proto` file. */
  readonly key: string | undefined;
  readonly messages: HandlerContractLookups;
  readonly #input: DescMessage;
  readonly #output: DescMessage;
  /** Path of the key field, with JSON names. */
  readonly #keyPath: readonly string[];
  readonly #json: ProtobufJsonConverter;

  /**
   * @param form the method's descriptor from the type registry that the JSON converter `json` uses
   */
  constructor({ name, input, output, methodKind }: DescMethod, { form, json, key }: MethodParts) {
    this.name = name;
    this.isStreaming = methodKind !== "unary";
    this.hasInput = input.fields.length > 0;
    this.inputType = input.typeName;
    this.outputType = output.typeName;
    this.key = key;
    this.messages = {
      input: (path) => resolveContractFieldPath(input, path),
      result: (path) => resolveContractFieldPath(output, path),
    };
    this.#input = form.input;
    this.#output = form.output;
    this.#json = json;
    const path = key === undefined ? [] : (findFieldPath(input, key) ?? []);
    this.#keyPath = path.map(({ jsonName }) => jsonName);
  }

  /**
   * Converts a client's request message to the handler's input, and extracts the object key from
   * it.
   * @throws Error if the bytes are not a valid input message
   */
  readRequest(
    received: Uint8Array,
    { isJson, isBinaryInside }: MessageEncodings,
  ): DecodedContractInput {
    const message = isJson
      ? this.#json.read(this.#input, received)
      : this.#decode(this.#input, received);
    // The JSON includes fields that have their default value, so handlers need not know the
    // defaults.
    const isJsonNeeded = !isBinaryInside || this.#keyPath.length > 0;
    const json = isJsonNeeded ? this.#json.print(this.#input, message) : null;
    const key = this.#keyOf(json);
    if (!isBinaryInside) return { payload: Buffer.from(printJson(json)), key };
    return { payload: isJson ? toBinary(this.#input, message) : received, key };
  }

  /**
   * Converts a handler's result to the client's response message.
   * @throws Error if the handler's result does not fit the message
   */
  writeResult(result: Uint8Array, { isJson, isBinaryInside }: MessageEncodings): Uint8Array {
    const message = isBinaryInside
      ? this.#decode(this.#output, result)
      : this.#json.read(this.#output, result);
    if (!isJson) return isBinaryInside ? result : toBinary(this.#output, message);
    return Buffer.from(printJson(this.#json.print(this.#output, message)));
  }

  #decode(type: DescMessage, bytes: Uint8Array): Message {
    checkDecodedSize(type, bytes);
    return fromBinary(type, bytes);
  }

  #keyOf(json: JsonValue): string | undefined {
    if (this.#keyPath.length === 0) return undefined;
    let at: JsonValue | undefined = json;
    for (const name of this.#keyPath) {
      if (typeof at !== "object" || at === null || Array.isArray(at)) return undefined;
      at = at[name];
    }
    return at === undefined || at === null || at === "" ? undefined : String(at);
  }
}
