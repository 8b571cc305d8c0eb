/** What to export, and where: the settings of the node, then the variables of OpenTelemetry. */
import type { Sampling } from "./sampler.ts";

type Environment = Readonly<Record<string, string | undefined>>;

/** What the configuration of the node says. */
export interface GivenSettings {
  readonly endpoint: string | undefined;
  readonly headers: Readonly<Record<string, string>>;
  readonly sampleRatio: number | undefined;
}

const PROTOCOLS = ["grpc", "http/protobuf", "http/json"] as const;

export interface CollectorSettings {
  readonly protocol: (typeof PROTOCOLS)[number];
  /** With the scheme http or https. */
  readonly url: URL;
  readonly headers: Readonly<Record<string, string>>;
  readonly usesGzip: boolean;
  readonly timeoutMs: number;
  /** Paths of PEM files. */
  readonly files: Readonly<Record<"ca" | "cert" | "key", string | undefined>>;
}

export interface QueueSettings {
  readonly spansMax: number;
  readonly batchSpansMax: number;
  readonly delayMs: number;
}

export interface TracingSettings {
  readonly collector: CollectorSettings;
  readonly queue: QueueSettings;
  readonly sampling: Sampling;
  /** Attributes of the resource, which replace those of the node. */
  readonly resource: Readonly<Record<string, string>>;
}

/** A setting or variable that cannot be used. The message names it, and never its value. */
export class TracingSettingError extends Error {
  override readonly name = "TracingSettingError";

  constructor(setting: string, accepted: string) {
    super(`${setting} must be ${accepted}`);
  }
}

const OTLP = "OTEL_EXPORTER_OTLP";
const SCHEME_WORDS = ["otlp", "grpc", "http", "https", "proto", "json"];
const ADDRESS = "an address such as http://collector:4317 or otlp+http://collector:4318/v1/traces";

/** @throws TracingSettingError */
export function readSettings(given: GivenSettings, environment: Environment): TracingSettings {
  const option = (name: string): string => {
    return environment[`${OTLP}_TRACES_${name}`] ? `${OTLP}_TRACES_${name}` : `${OTLP}_${name}`;
  };
  const { text, count, oneOf, pairs } = readerOf(environment);
  const address =
    given.endpoint === undefined
      ? addressOfVariables(option, environment)
      : parseEndpoint(given.endpoint);
  const spansMax = count("OTEL_BSP_MAX_QUEUE_SIZE", 65_536);
  const serviceName = text("OTEL_SERVICE_NAME");
  return {
    collector: {
      ...address,
      headers: headersOf({ ...pairs(option("HEADERS")), ...given.headers }, address.url),
      usesGzip: oneOf(option("COMPRESSION"), ["none", "gzip"]) === "gzip",
      timeoutMs: count(option("TIMEOUT"), 10_000),
      files: {
        ca: text(option("CERTIFICATE")),
        cert: text(option("CLIENT_CERTIFICATE")),
        key: text(option("CLIENT_KEY")),
      },
    },
    queue: {
      spansMax,
      batchSpansMax: Math.min(spansMax, count("OTEL_BSP_MAX_EXPORT_BATCH_SIZE", 512)),
      delayMs: count("OTEL_BSP_SCHEDULE_DELAY", 1_000),
    },
    sampling:
      given.sampleRatio === undefined
        ? samplingOfVariables(environment)
        : { ratio: given.sampleRatio, followsCaller: true },
    resource: {
      ...pairs("OTEL_RESOURCE_ATTRIBUTES"),
      ...(serviceName !== undefined && { "service.name": serviceName }),
    },
  };
}

/** An empty variable counts as unset. */
function readerOf(environment: Environment) {
  const text = (name: string): string | undefined => environment[name]?.trim() || undefined;
  return {
    text,
    count(name: string, usual: number): number {
      const value = Number(text(name) ?? usual);
      if (Number.isInteger(value) && value > 0 && value < 2 ** 31) return value;
      throw new TracingSettingError(name, "a whole number from 1 to 2147483647");
    },
    oneOf<const Word extends string>(name: string, words: readonly Word[]): Word | undefined {
      const value = text(name)?.toLowerCase();
      const word = words.find((each) => each === value);
      if (value === undefined || word !== undefined) return word;
      throw new TracingSettingError(name, `one of ${words.join(", ")}`);
    },
    pairs(name: string): Record<string, string> {
      const members = (text(name) ?? "").split(",").filter((each) => each.trim() !== "");
      return Object.fromEntries(members.map((member) => pairOf(name, member)));
    },
  };
}

function pairOf(variable: string, member: string): readonly [string, string] {
  const at = member.indexOf("=");
  try {
    if (at > 0)
      return [member.slice(0, at).trim(), decodeURIComponent(member.slice(at + 1).trim())];
  } catch {
    // Refused below.
  }
  throw new TracingSettingError(variable, "a list such as name=value,other=percent%20encoded");
}

/** The words of the scheme choose the protocol, in any order; plain http means gRPC. */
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

function addressOfVariables(
  option: (name: string) => string,
  environment: Environment,
): Pick<CollectorSettings, "protocol" | "url"> {
  const { text, oneOf } = readerOf(environment);
  const protocol = oneOf(option("PROTOCOL"), PROTOCOLS) ?? "http/protobuf";
  const name = option("ENDPOINT");
  const endpoint = text(name) ?? "";
  const isBare = protocol === "grpc" && !endpoint.includes("://");
  const scheme = oneOf(option("INSECURE"), ["true", "false"]) === "true" ? "http" : "https";
  const url = URL.parse(isBare ? `${scheme}://${endpoint}` : endpoint);
  if (url === null || !/^https?:$/.test(url.protocol)) {
    throw new TracingSettingError(name, "an address such as http://collector:4318");
  }
  if (name === `${OTLP}_ENDPOINT`) url.pathname = url.pathname.replace(/\/?$/, "/v1/traces");
  return { protocol, url };
}

/** Credentials in the address become a header. */
function headersOf(given: Readonly<Record<string, string>>, url: URL): Record<string, string> {
  const headers: Record<string, string> = {};
  if (url.username !== "") {
    const [, user] = pairOf("The user in the address", `user=${url.username}:${url.password}`);
    headers["authorization"] = `Basic ${Buffer.from(user).toString("base64")}`;
    url.username = "";
    url.password = "";
  }
  for (const [name, value] of Object.entries(given)) {
    if (!/^[\w.-]+$/.test(name) || !/^[\x20-\x7e]*$/.test(value)) {
      throw new TracingSettingError("Each header for the collector", "printable ASCII");
    }
    headers[name.toLowerCase()] = value;
  }
  return headers;
}

function samplingOfVariables(environment: Environment): Sampling {
  const { text, oneOf } = readerOf(environment);
  const plain = ["always_on", "always_off", "traceidratio"];
  const names = [...plain, ...plain.map((name) => `parentbased_${name}`)];
  const sampler = oneOf("OTEL_TRACES_SAMPLER", names) ?? "parentbased_always_on";
  const followsCaller = sampler.startsWith("parentbased_");
  if (!sampler.endsWith("ratio")) return { ratio: sampler.endsWith("on") ? 1 : 0, followsCaller };
  const ratio = Number(text("OTEL_TRACES_SAMPLER_ARG") ?? 1);
  if (ratio >= 0 && ratio <= 1) return { ratio, followsCaller };
  throw new TracingSettingError("OTEL_TRACES_SAMPLER_ARG", "a number from 0 to 1");
}
