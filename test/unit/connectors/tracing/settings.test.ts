import { expect, test } from "vitest";
import { readSettings } from "#connectors/tracing/settings";

const OTLP = "OTEL_EXPORTER_OTLP";

function read(endpoint: string | undefined, environment = {}, sampleRatio?: number) {
  return readSettings({ endpoint, headers: { team: "own" }, sampleRatio }, environment);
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
  ["http://c", { [`${OTLP}_HEADERS`]: "secret" }, `${OTLP}_HEADERS`],
  ["http://c", { [`${OTLP}_HEADERS`]: "a=secret%0A" }, "Each header for the collector"],
  ["http://c", { OTEL_BSP_MAX_QUEUE_SIZE: "0" }, "OTEL_BSP_MAX_QUEUE_SIZE"],
  ["http://c", { OTEL_TRACES_SAMPLER: "xray" }, "OTEL_TRACES_SAMPLER"],
  [
    "http://c",
    { OTEL_TRACES_SAMPLER: "traceidratio", OTEL_TRACES_SAMPLER_ARG: "5%" },
    "OTEL_TRACES_SAMPLER_ARG",
  ],
] as const)(
  "%s with %j is refused by the name %s, without the value",
  ([endpoint, environment, name]) => {
    expect(() => read(endpoint, environment)).toThrow(new RegExp(`^${name} must be (?!.*secret)`));
  },
);
