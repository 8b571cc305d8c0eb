/**
 * Determines what to export, and where. The node's settings take precedence over OpenTelemetry's
 * environment variables.
 */
import type { SamplingSettings } from "./sampler.ts";
import {
  decodePercents,
  type Environment,
  isValidHeader,
  OtelVariables,
  type Warn,
} from "./variables.ts";

/** The tracing settings from the node's configuration. */
export interface ConfiguredTracing {
  readonly endpoint: string | undefined;
  readonly headers: Readonly<Record<string, string>>;
  readonly sampleRatio: number | undefined;
}

const PROTOCOLS = ["grpc", "http/protobuf", "http/json"] as const;

export interface CollectorSettings {
  readonly protocol: (typeof PROTOCOLS)[number];
  /** The collector's URL, with the scheme http or https. */
  readonly url: URL;
  readonly headers: Readonly<Record<string, string>>;
  readonly usesGzip: boolean;
  readonly timeoutMs: number;
  /** Paths of PEM files. */
  readonly files: Readonly<Record<"ca" | "cert" | "key", string | undefined>>;
}

export interface ExportQueueSettings {
  readonly spansMax: number;
  readonly batchSpansMax: number;
  readonly delayMs: number;
}

export interface TracingSettings {
  readonly collector: CollectorSettings;
  readonly queue: ExportQueueSettings;
  readonly sampling: SamplingSettings;
  /** Resource attributes that override the node's defaults. */
  readonly resource: Readonly<Record<string, string>>;
}

/** A setting or address is invalid. The message names the setting, but never its value. */
export class TracingSettingError extends Error {
  override readonly name = "TracingSettingError";

  constructor(setting: string, accepted: string) {
    super(`${setting} must be ${accepted}`);
  }
}

const OTLP = "OTEL_EXPORTER_OTLP";
const SCHEME_WORDS = ["otlp", "grpc", "http", "https", "proto", "json"];
const ADDRESS = "an address such as http://collector:4317 or otlp+http://collector:4318/v1/traces";
/** Replaces a timeout of 0, which OpenTelemetry defines as no timeout. */
const LONG_TIMEOUT_MS = 3_600_000;

/**
 * Returns the two environment variables for an OTLP option: the one for traces, which takes
 * precedence, and the general one.
 */
function option(name: string): readonly [string, string] {
  return [`${OTLP}_TRACES_${name}`, `${OTLP}_${name}`];
}

/**
 * Reads the tracing settings. An invalid variable is ignored with a warning, except for the
 * address, since spans must not go to a different collector.
 *
 * @throws TracingSettingError
 */
export function readTracingSettings(
  given: ConfiguredTracing,
  environment: Environment,
  warn: Warn,
): TracingSettings {
  const variables = new OtelVariables(environment, warn);
  // Read these two variables only to warn about invalid values. This code does not run if they turn
  // tracing off.
  variables.isTrue("OTEL_SDK_DISABLED");
  variables.oneOf("OTEL_TRACES_EXPORTER", ["otlp", "none"]);
  const address =
    given.endpoint === undefined ? addressOfVariables(variables) : parseEndpoint(given.endpoint);
  const spansMax = variables.wholeNumber("OTEL_BSP_MAX_QUEUE_SIZE", 1) ?? 65_536;
  const batchSpansMax = variables.wholeNumber("OTEL_BSP_MAX_EXPORT_BATCH_SIZE", 1) ?? 512;
  const serviceName = variables.text("OTEL_SERVICE_NAME");
  return {
    collector: {
      ...address,
      headers: headersOf(
        { ...variables.headers(option("HEADERS")), ...given.headers },
        address.url,
      ),
      usesGzip: variables.oneOf(option("COMPRESSION"), ["none", "gzip"]) === "gzip",
      timeoutMs: (variables.wholeNumber(option("TIMEOUT"), 0) ?? 10_000) || LONG_TIMEOUT_MS,
      files: {
        ca: variables.text(option("CERTIFICATE")),
        cert: variables.text(option("CLIENT_CERTIFICATE")),
        key: variables.text(option("CLIENT_KEY")),
      },
    },
    queue: {
      spansMax,
      batchSpansMax: Math.min(spansMax, batchSpansMax),
      delayMs: variables.wholeNumber("OTEL_BSP_SCHEDULE_DELAY", 0) ?? 1_000,
    },
    sampling:
      given.sampleRatio === undefined
        ? samplingOfVariables(variables)
        : { ratio: given.sampleRatio, followsCaller: true },
    resource: {
      ...variables.attributes("OTEL_RESOURCE_ATTRIBUTES"),
      ...(serviceName !== undefined && { "service.name": serviceName }),
    },
  };
}

/**
 * Parses `tracing-endpoint`. Its scheme is a list of words joined by `+`, in any order, which
 * select the protocol. A plain `http://` or `https://` means gRPC.
 */
function parseEndpoint(endpoint: string): Pick<CollectorSettings, "protocol" | "url"> {
  const [, scheme = "", rest = ""] = /^([^:]+):\/\/(.+)$/.exec(endpoint) ?? [];
  const words = scheme.toLowerCase().split("+");
  const url = URL.parse(`${words.includes("https") ? "https" : "http"}://${rest}`);
  if (url === null || words.some((word) => !SCHEME_WORDS.includes(word))) {
    throw new TracingSettingError("tracing-endpoint", ADDRESS);
  }
  const isHttp = words.length > 1 && !words.includes("grpc");
  if (!isHttp) return { protocol: "grpc", url };
  if (url.pathname === "/") url.pathname = "/v1/traces";
  return { protocol: words.includes("json") ? "http/json" : "http/protobuf", url };
}

function addressOfVariables(variables: OtelVariables): Pick<CollectorSettings, "protocol" | "url"> {
  const protocol = variables.oneOf(option("PROTOCOL"), PROTOCOLS) ?? "http/protobuf";
  const [ofTraces, ofAll] = option("ENDPOINT");
  const name = variables.text(ofTraces) === undefined ? ofAll : ofTraces;
  const endpoint = variables.text(name) ?? "";
  const isBare = protocol === "grpc" && !endpoint.includes("://");
  const scheme = variables.isTrue(option("INSECURE")) ? "http" : "https";
  const url = URL.parse(isBare ? `${scheme}://${endpoint}` : endpoint);
  if (url === null || !/^https?:$/.test(url.protocol)) {
    throw new TracingSettingError(name, "an address such as http://collector:4318");
  }
  if (name === ofAll) url.pathname = url.pathname.replace(/\/?$/, "/v1/traces");
  return { protocol, url };
}

/** Validates the headers, and moves credentials from the URL into an `authorization` header. */
function headersOf(given: Readonly<Record<string, string>>, url: URL): Record<string, string> {
  const headers: Record<string, string> = {};
  if (url.username !== "") {
    const user = decodePercents(`${url.username}:${url.password}`);
    if (user === undefined) {
      throw new TracingSettingError("The user in the address", "percent-encoded");
    }
    headers["authorization"] = `Basic ${Buffer.from(user).toString("base64")}`;
    url.username = "";
    url.password = "";
  }
  for (const [name, value] of Object.entries(given)) {
    if (!isValidHeader(name, value)) {
      throw new TracingSettingError("Each header for the collector", "printable ASCII");
    }
    headers[name.toLowerCase()] = value;
  }
  return headers;
}

function samplingOfVariables(variables: OtelVariables): SamplingSettings {
  const plain = ["always_on", "always_off", "traceidratio"];
  const names = [...plain, ...plain.map((name) => `parentbased_${name}`)];
  const sampler = variables.oneOf("OTEL_TRACES_SAMPLER", names) ?? "parentbased_always_on";
  const followsCaller = sampler.startsWith("parentbased_");
  if (!sampler.endsWith("ratio")) return { ratio: sampler.endsWith("on") ? 1 : 0, followsCaller };
  return { ratio: variables.ratio("OTEL_TRACES_SAMPLER_ARG") ?? 1, followsCaller };
}
