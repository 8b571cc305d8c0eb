import { expect, test } from "vitest";
import { readTracingSettings } from "#connectors/tracing/settings";

const OTLP = "OTEL_EXPORTER_OTLP";

function read(endpoint: string | undefined, environment = {}, sampleRatio?: number) {
  const warnings: string[] = [];
  const given = { endpoint, headers: { team: "own" }, sampleRatio };
  const settings = readTracingSettings(given, environment, (...words) =>
    warnings.push(words.join(" ")),
  );
  return { ...settings, warnings };
}

test.for([
  ["http://c:4317", {}, "grpc http://c:4317/"],
  ["otlp+grpc://c:4317", {}, "grpc http://c:4317/"],
  ["https://c", {}, "grpc https://c/"],
  ["otlp+http://c:4318", {}, "http/protobuf http://c:4318/v1/traces"],
  ["proto+https+otlp://c/in?a=b", {}, "http/protobuf https://c/in?a=b"],
  ["otlp+json+http://c", { [`${OTLP}_ENDPOINT`]: "http://d" }, "http/json http://c/v1/traces"],
  [undefined, { [`${OTLP}_ENDPOINT`]: "http://d/otlp/" }, "http/protobuf http://d/otlp/v1/traces"],
  [
    undefined,
    { [`${OTLP}_ENDPOINT`]: "http://d", [`${OTLP}_TRACES_ENDPOINT`]: "http://e/in" },
    "http/protobuf http://e/in",
  ],
  [
    undefined,
    { [`${OTLP}_TRACES_ENDPOINT`]: "d:4317", [`${OTLP}_PROTOCOL`]: "grpc" },
    "grpc https://d:4317/",
  ],
] as const)("the address %s with %j means %s", ([endpoint, environment, expected]) => {
  const { protocol, url } = read(endpoint, environment).collector;

  expect(`${protocol} ${url}`).toBe(expected);
});

test("credentials of the address become a header, and settings win over variables", () => {
  const { collector } = read("otlp+http://me:p%40ss@c", {
    [`${OTLP}_HEADERS`]: "team=other, key=a=b",
  });

  expect(collector.headers).toEqual({
    authorization: `Basic ${btoa("me:p@ss")}`,
    team: "own",
    key: "a=b",
  });
  expect(collector.url.href).toBe("http://c/v1/traces");
});

test.for([
  [undefined, undefined, { ratio: 1, followsCaller: true }],
  ["always_off", undefined, { ratio: 0, followsCaller: false }],
  ["traceidratio", undefined, { ratio: 0.25, followsCaller: false }],
  ["parentbased_traceidratio", undefined, { ratio: 0.25, followsCaller: true }],
  ["always_off", 0.5, { ratio: 0.5, followsCaller: true }],
] as const)("the sampler %s with the setting %s is %j", ([sampler, ratio, expected]) => {
  const environment = { OTEL_TRACES_SAMPLER: sampler, OTEL_TRACES_SAMPLER_ARG: "0.25" };

  expect(read("http://c", environment, ratio).sampling).toEqual(expected);
});

test.for([
  ["c:4317", {}, "tracing-endpoint"],
  ["ftp://c", {}, "tracing-endpoint"],
  [undefined, { [`${OTLP}_ENDPOINT`]: "c:4318" }, `${OTLP}_ENDPOINT`],
  [
    undefined,
    { [`${OTLP}_TRACES_ENDPOINT`]: "secret", [`${OTLP}_ENDPOINT`]: "http://d" },
    `${OTLP}_TRACES_ENDPOINT`,
  ],
  ["http://me:secret%@c", {}, "The user in the address"],
] as const)(
  "%s with %j is refused by the name %s, without the value",
  ([endpoint, environment, name]) => {
    expect(() => read(endpoint, environment)).toThrow(new RegExp(`^${name} must be (?!.*secret)`));
  },
);

test("a header of the settings that cannot be sent is refused", () => {
  const given = { endpoint: "http://c", headers: { a: "secret\n" }, sampleRatio: undefined };

  expect(() => readTracingSettings(given, {}, () => undefined)).toThrow(/^Each header.* ASCII$/);
});

const WORKING = { [`${OTLP}_ENDPOINT`]: "http://d", OTEL_TRACES_SAMPLER_ARG: "0.5" };

test.for([
  ["OTEL_TRACES_SAMPLER", "xray"],
  ["OTEL_TRACES_SAMPLER", "parentbased_jaeger_remote"],
  ["OTEL_TRACES_EXPORTER", "zipkin"],
  ["OTEL_SDK_DISABLED", "yes"],
  [`${OTLP}_TIMEOUT`, "10s"],
  [`${OTLP}_TRACES_TIMEOUT`, "-1"],
  [`${OTLP}_COMPRESSION`, "zstd"],
  [`${OTLP}_PROTOCOL`, "thrift"],
  [`${OTLP}_INSECURE`, "yes"],
  [`${OTLP}_HEADERS`, "secret"],
  [`${OTLP}_HEADERS`, "a=secret%0A"],
  ["OTEL_BSP_SCHEDULE_DELAY", "0.5"],
  ["OTEL_BSP_MAX_QUEUE_SIZE", "-5"],
  ["OTEL_BSP_MAX_EXPORT_BATCH_SIZE", "4294967296"],
  ["OTEL_RESOURCE_ATTRIBUTES", "region=north,people=eva,tom"],
  ["OTEL_RESOURCE_ATTRIBUTES", "region=north,share=9%"],
  ["OTEL_RESOURCE_ATTRIBUTES", "=north"],
] as const)("%s=%s counts as unset, after one warning without the value", ([name, value]) => {
  const settings = read(undefined, { ...WORKING, [name]: value });

  const warnings = [expect.stringMatching(`^${name} is ignored: it must be `)];
  expect(settings).toEqual({ ...read(undefined, WORKING), warnings });
  expect(settings.warnings[0]).not.toContain(value);
});

test.for([
  [{ OTEL_BSP_SCHEDULE_DELAY: "0" }, { queue: { delayMs: 0 } }, 0],
  [{ OTEL_BSP_MAX_QUEUE_SIZE: "0" }, { queue: { spansMax: 65_536 } }, 1],
  [{ [`${OTLP}_TIMEOUT`]: "0" }, { collector: { timeoutMs: 3_600_000 } }, 0],
  [{ [`${OTLP}_TIMEOUT`]: " " }, { collector: { timeoutMs: 10_000 } }, 0],
  [{ [`${OTLP}_COMPRESSION`]: "GZIP" }, { collector: { usesGzip: true } }, 0],
  [
    { [`${OTLP}_TRACES_TIMEOUT`]: "2s", [`${OTLP}_TIMEOUT`]: "3000" },
    { collector: { timeoutMs: 3_000 } },
    1,
  ],
  [{ [`${OTLP}_HEADERS`]: "odd,key=k,a b=c" }, { collector: { headers: { key: "k" } } }, 1],
  [{ OTEL_RESOURCE_ATTRIBUTES: "a%3Db=1%2C2, c=," }, { resource: { "a=b": "1,2", c: "" } }, 0],
  [
    { OTEL_TRACES_SAMPLER: "traceidratio", OTEL_TRACES_SAMPLER_ARG: "5%" },
    { sampling: { ratio: 1, followsCaller: false } },
    1,
  ],
] as const)("%j means %j, with %i warnings", ([environment, expected, warningCount]) => {
  const settings = read("http://c", environment);

  expect(settings).toMatchObject({ ...expected, warnings: { length: warningCount } });
});
