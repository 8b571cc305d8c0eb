/** Discovery of deployments: the request's accept header and the manifest. */
import { WireFormatError } from "#base/byte-reader";
import { decodeText, TextEncodingError } from "#base/decode-text";
import { WEB_PAGE_ADVICE } from "#core/errors/app-refusals";
import {
  buildServiceOptions,
  type HandlerType,
  type Manifest,
  type ManifestHandler,
  type ManifestInput,
  type ManifestOptions,
  type ManifestOutput,
  type ManifestRetryPolicy,
  type ManifestService,
  type SERVICE_SETTINGS,
  type ServiceType,
  type SettingValue,
} from "#core/model/index";
import {
  JsonObjectReader,
  jsonEnumReader,
  readJsonBoolean,
  readJsonList,
  readJsonNumber,
  readJsonString,
  readJsonStringMap,
  readNonNegativeInteger,
  readPositiveInteger,
} from "./json-object-reader.ts";
import { PROTOCOL_VERSION_MAX, PROTOCOL_VERSION_MIN } from "./protocol-version.ts";

const MANIFEST_TYPES = [1, 2, 3, 4, 5].map(
  (version) => `application/vnd.restate.endpointmanifest.v${version}+json`,
);

/** Value of the `accept` header of a discovery request, byte for byte. */
export const DISCOVERY_ACCEPT = MANIFEST_TYPES.join(", ");

/** Path of discovery, after the path prefix of the deployment's URI. */
export const DISCOVERY_PATH = "/discover";

/** The result of parsing a manifest. The error code is undefined where Restate gives none. */
export type ParsedManifest =
  | { readonly ok: true; readonly manifest: Manifest }
  | {
      readonly ok: false;
      readonly code: "META0012" | "META0013" | undefined;
      readonly message: string;
    };

const INT32_MAX = 0x7fffffff;
const SERVICE_NAME = /^([a-zA-Z]|_[a-zA-Z0-9])[a-zA-Z0-9._-]*$/;
const HANDLER_NAME = /^([a-zA-Z]|_[a-zA-Z0-9])[a-zA-Z0-9_]*$/;

const readProtocolMode = jsonEnumReader({
  BIDI_STREAM: "bidi-stream",
  REQUEST_RESPONSE: "request-response",
} as const);
const readLambdaCompression = jsonEnumReader({ zstd: "zstd" } as const);
const readServiceType = jsonEnumReader<ServiceType>({
  SERVICE: "service",
  VIRTUAL_OBJECT: "virtual-object",
  WORKFLOW: "workflow",
});
const readHandlerType = jsonEnumReader<HandlerType>({
  WORKFLOW: "workflow",
  EXCLUSIVE: "exclusive",
  SHARED: "shared",
});
const readOnMaxAttempts = jsonEnumReader({ PAUSE: "pause", KILL: "kill" } as const);

/**
 * Parses the response of a discovery request.
 *
 * All manifest versions share one schema, and an unknown field is an error. Checks that need the
 * registry, or a handler's service type, happen at registration.
 *
 * @param contentType value of the response header; undefined if it was absent
 * @param body the response body; not kept
 */
export function parseManifest(contentType: string | undefined, body: Uint8Array): ParsedManifest {
  if (contentType?.startsWith("text/html")) return badResponse(WEB_PAGE_ADVICE);
  if (!isManifestType(contentType)) {
    return badResponse(
      `the response content-type ${printedType(contentType)} is none of ${DISCOVERY_ACCEPT}`,
    );
  }
  try {
    return checkVersions(readManifest(JSON.parse(decodeText(body))));
  } catch (error) {
    const isExpected =
      error instanceof WireFormatError ||
      error instanceof SyntaxError ||
      error instanceof TextEncodingError;
    if (!isExpected) throw error;
    return {
      ok: false,
      code: undefined,
      message: `The discovery response cannot be decoded: ${error.message}`,
    };
  }
}

export function isManifestType(contentType: string | undefined): boolean {
  return MANIFEST_TYPES.includes(contentType?.split(";", 1)[0]?.trim().toLowerCase() ?? "");
}

function printedType(contentType: string | undefined): string {
  return contentType === undefined ? "(absent)" : `'${contentType}'`;
}

function badResponse(reason: string): ParsedManifest {
  return { ok: false, code: "META0013", message: `Bad discovery response: ${reason}` };
}

type UncheckedManifest = Omit<Manifest, "protocolMode"> & {
  readonly protocolMode: Manifest["protocolMode"] | undefined;
};

function checkVersions(unchecked: UncheckedManifest): ParsedManifest {
  const { protocolMode, minProtocolVersion: min, maxProtocolVersion: max } = unchecked;
  if (protocolMode === undefined) return badResponse("missing protocol mode");
  if (min > INT32_MAX || max > INT32_MAX) {
    return badResponse(`the protocol versions [${min}, ${max}] are out of range`);
  }
  if (min > max) {
    return badResponse(`the min protocol version ${min} is above the max protocol version ${max}`);
  }
  if (max < PROTOCOL_VERSION_MIN || min > PROTOCOL_VERSION_MAX) {
    return {
      ok: false,
      code: "META0012",
      message:
        `The deployment supports the protocol versions [${min}, ${max}], the server supports ` +
        `[${PROTOCOL_VERSION_MIN}, ${PROTOCOL_VERSION_MAX}]: there is no common version`,
    };
  }
  return { ok: true, manifest: { ...unchecked, protocolMode } };
}

function readManifest(json: unknown): UncheckedManifest {
  const shape = new JsonObjectReader(json, "the manifest");
  const manifest = {
    protocolMode: shape.takeOptional("protocolMode", readProtocolMode),
    minProtocolVersion: shape.takeRequired("minProtocolVersion", readPositiveInteger),
    maxProtocolVersion: shape.takeRequired("maxProtocolVersion", readPositiveInteger),
    lambdaCompression: shape.takeOptional("lambdaCompression", readLambdaCompression),
    services: shape.takeRequired("services", (value, path) =>
      readJsonList(value, path, readService),
    ),
  };
  shape.finish();
  return manifest;
}

function readService(json: unknown, path: string): ManifestService {
  const shape = new JsonObjectReader(json, path);
  const service = {
    name: shape.takeRequired("name", nameReader(SERVICE_NAME)),
    type: shape.takeRequired("ty", readServiceType),
    documentation: shape.takeOptional("documentation", readJsonString),
    metadata: shape.takeOptional("metadata", readJsonStringMap),
    options: readOptions(shape, "service"),
    handlers: shape.takeRequired("handlers", (value, at) => readJsonList(value, at, readHandler)),
  };
  shape.finish();
  return service;
}

function readHandler(json: unknown, path: string): ManifestHandler {
  const shape = new JsonObjectReader(json, path);
  const handler = {
    name: shape.takeRequired("name", nameReader(HANDLER_NAME)),
    type: shape.takeOptional("ty", readHandlerType),
    documentation: shape.takeOptional("documentation", readJsonString),
    metadata: shape.takeOptional("metadata", readJsonStringMap),
    input: shape.takeOptional("input", readInput),
    output: shape.takeOptional("output", readOutput),
    options: readOptions(shape, "handler"),
  };
  shape.finish();
  return handler;
}

function readerOf({ type, words = [] }: (typeof SERVICE_SETTINGS)[number]) {
  if (type === "word") return jsonEnumReader(Object.fromEntries(words.map((word) => [word, word])));
  if (type === "fields") return readJsonString;
  return type === "boolean" ? readJsonBoolean : readNonNegativeInteger;
}

function readOptions(shape: JsonObjectReader, subject: "service" | "handler"): ManifestOptions {
  const { public: isPrivate, ...options } = buildServiceOptions((setting) =>
    setting.manifestName === undefined || (setting.isForWorkflows && subject === "service")
      ? undefined
      : shape.takeOptional<SettingValue>(setting.manifestName, readerOf(setting)),
  );
  return {
    ...options,
    lazyState: shape.takeOptional("enableLazyState", readJsonBoolean),
    preloadedStateKeys: shape.takeOptional("eagerStateKeysWhitelist", readTextList),
    public: isPrivate === undefined ? undefined : !isPrivate,
    retryPolicy: readRetryPolicy(shape),
  };
}

function readTextList(value: unknown, path: string): readonly string[] {
  return readJsonList(value, path, readJsonString);
}

function readRetryPolicy(shape: JsonObjectReader): ManifestRetryPolicy | undefined {
  const policy = {
    initialIntervalMs: shape.takeOptional("retryPolicyInitialInterval", readNonNegativeInteger),
    factor: shape.takeOptional("retryPolicyExponentiationFactor", readJsonNumber),
    maxIntervalMs: shape.takeOptional("retryPolicyMaxInterval", readNonNegativeInteger),
    maxAttempts: shape.takeOptional("retryPolicyMaxAttempts", readNonNegativeInteger),
    onMaxAttempts: shape.takeOptional("retryPolicyOnMaxAttempts", readOnMaxAttempts),
  };
  return Object.values(policy).every((value) => value === undefined) ? undefined : policy;
}

function readInput(json: unknown, path: string): ManifestInput {
  const shape = new JsonObjectReader(json, path);
  const input = {
    required: shape.takeOptional("required", readJsonBoolean),
    contentType: shape.takeOptional("contentType", readJsonString),
    jsonSchema: shape.take("jsonSchema"),
  };
  shape.finish();
  return input;
}

function readOutput(json: unknown, path: string): ManifestOutput {
  const shape = new JsonObjectReader(json, path);
  const output = {
    contentType: shape.takeOptional("contentType", readJsonString),
    setContentTypeIfEmpty: shape.takeOptional("setContentTypeIfEmpty", readJsonBoolean),
    jsonSchema: shape.take("jsonSchema"),
  };
  shape.finish();
  return output;
}

function nameReader(pattern: RegExp): (value: unknown, path: string) => string {
  return (value, path) => {
    const name = readJsonString(value, path);
    if (!pattern.test(name)) {
      throw new WireFormatError(`${path} is '${name}', which does not match ${pattern.source}`);
    }
    return name;
  };
}
