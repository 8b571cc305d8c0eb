// The exporter over real sockets: each protocol, TLS, proxies, and collectors that take less.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { backgroundScheduler } from "#async/timers";
import type { Scheduler } from "#base/clock";
import { NOOP_CONDITIONS } from "#base/conditions";
import { systemClock } from "#cluster";
import { openTracer } from "#connectors/tracing/tracer";
import type { InvocationId } from "#core/model/index";
import { askedFor, startHttpProxy } from "#fixtures/http-proxy";
import { OtlpCollector } from "#fixtures/otlp-collector";
import { ProxyRules } from "#platform/outbound/index";
import { createLogger } from "#platform/telemetry/index";
import { until } from "../../compat/conformance/support/wait.ts";

const pathOf = (name: string) => join(import.meta.dirname, "../../fixtures/certificates", name);
const TLS = { cert: readFileSync(pathOf("node.crt")), key: readFileSync(pathOf("node.key")) };
const TARGET = {
  serviceType: "service",
  handlerType: "shared",
  service: "Shop",
  handler: "buy",
  key: undefined,
  scope: undefined,
} as const;

async function startCollector(...parameters: Parameters<typeof OtlpCollector.start>) {
  const collector = await OtlpCollector.start(...parameters);
  onTestFinished(() => collector.close());
  return collector;
}

async function open(endpoint: string, environment: Record<string, string> = {}, proxy?: string) {
  const counts = { exported: 0, queueFull: 0, refused: 0 };
  const counter = (name: keyof typeof counts) => ({
    add(count = 1) {
      counts[name] += count;
    },
  });
  const problems: (string | undefined)[] = [];
  // The clock stands still, so that the delays of timers do not depend on the machine.
  const clock = { ...systemClock, nowMs: () => Date.UTC(2030, 0, 1), monotonicMs: () => 0 };
  const delaysMs: number[] = [];
  let wake = (): void => undefined;
  const after: Scheduler["after"] = (delayMs, task) => {
    delaysMs.push(delayMs);
    const timer = backgroundScheduler.after(delayMs, task);
    wake = () => {
      timer.cancel();
      task();
    };
    return timer;
  };
  const tracer = await openTracer({
    settings: { endpoint, headers: { authorization: "Bearer secret" }, sampleRatio: undefined },
    environment: { OTEL_BSP_SCHEDULE_DELAY: "1", OTEL_EXPORTER_OTLP_TIMEOUT: "0", ...environment },
    route: {
      proxies: new ProxyRules({ http: proxy, https: undefined, exempt: undefined }),
      trustSystem: () => {},
    },
    node: { instance: "test/one", version: "1" },
    hidesMessages: false,
    clock,
    scheduler: { ...backgroundScheduler, after },
    random: {
      nextBelow: (bound) => Math.floor(Math.random() * bound),
      nextBytes: (count) => new Uint8Array(count),
    },
    logger: createLogger({
      logFilter: "off",
      logFormat: "json",
      ansiCodes: false,
      isTerminal: false,
    }),
    conditions: {
      ...NOOP_CONDITIONS,
      replace: (_, [finding]) => void problems.push(finding?.detail),
    },
    counters: {
      exported: counter("exported"),
      dropped: { queueFull: counter("queueFull"), refused: counter("refused") },
    },
  });
  const enter = (count: number, key?: string) => {
    const call = { id: "inv_1" as InvocationId, target: { ...TARGET, key } };
    for (let i = 0; i < count; i++)
      tracer.enter({ ...call, traceParent: undefined, clientAddress: undefined });
  };
  return { enter, counts, problems, delaysMs, wake: () => wake(), close: () => tracer.close() };
}

test.for([
  ["grpc", "grpc"],
  ["https", "grpc"],
  ["otlp+http", "http"],
  ["otlp+https", "http"],
  ["otlp+json+http", "http"],
] as const)("%s:// delivers compressed spans with headers and resource", async ([scheme, kind]) => {
  const collector = await startCollector(kind, scheme.endsWith("https") ? TLS : undefined);
  const { enter, counts, close } = await open(`${scheme}://localhost:${collector.port}`, {
    OTEL_EXPORTER_OTLP_CERTIFICATE: pathOf("ca.crt"),
    OTEL_EXPORTER_OTLP_COMPRESSION: "gzip",
    OTEL_EXPORTER_OTLP_HEADERS: "Team=a%20b",
    OTEL_SERVICE_NAME: "orders",
    OTEL_BSP_MAX_EXPORT_BATCH_SIZE: "2",
  });

  enter(3);
  await close();

  const span = { name: "ingress Shop/buy", kind: 2, resource: { "service.name": "orders" } };
  const request = { authorization: "Bearer secret", team: "a b" };
  expect(collector).toMatchObject({ spans: [span, span, span], requests: [request, request] });
  expect(counts).toEqual({ exported: 3, queueFull: 0, refused: 0 });
});

test.for([
  ["https", "grpc"],
  ["otlp+https", "http"],
] as const)(
  "%s:// sends nothing to a collector with an unknown certificate",
  async ([scheme, kind]) => {
    const collector = await startCollector(kind, TLS);
    const { enter, problems, close } = await open(`${scheme}://localhost:${collector.port}`);

    enter(1);
    await close();

    expect({ requests: collector.requests, problems }).toEqual({
      requests: [],
      problems: [expect.stringContaining("certificate")],
    });
  },
);

test("spans go through the proxy of deployments", async () => {
  const collector = await startCollector("http");
  const proxy = await startHttpProxy(() => collector.port);
  onTestFinished(() => proxy.close());
  const { enter, close } = await open("otlp+http://collector.test:4318", {}, proxy.url);

  enter(1);
  await close();

  expect(proxy.asked).toEqual([askedFor("POST http://collector.test:4318/v1/traces")]);
});

test("a full queue drops new spans and counts them; the others arrive once", async () => {
  const collector = await startCollector("http");
  collector.answer = { status: 429, body: "" };
  const { enter, counts, problems, close } = await open(`otlp+http://127.0.0.1:${collector.port}`, {
    OTEL_BSP_MAX_QUEUE_SIZE: "10",
  });

  enter(7);
  await until("a request has failed", () => problems.length > 0);
  enter(7);
  collector.answer = { status: 200, body: "" };
  await until("the queue is empty", () => counts.exported === 10);
  await close();

  expect(counts).toEqual({ exported: 10, queueFull: 4, refused: 0 });
  expect(collector.spans).toHaveLength(10);
  expect(problems[0]).toContain("HTTP status 429");
});

test.for([
  [{ status: 401, body: "" }, 3, "HTTP status 401"],
  [{ status: 200, body: '{"partialSuccess":{"rejectedSpans":"2"}}' }, 2, "rejected 2 of 3"],
] as const)(
  "spans that a collector refuses with %j are counted, and not sent again",
  async ([answer, refused, text]) => {
    const collector = await startCollector("http");
    collector.answer = answer;
    const { enter, counts, problems, close } = await open(
      `otlp+json+http://127.0.0.1:${collector.port}`,
    );

    enter(3);
    await until("it has answered", () => problems.length > 0);
    await close();

    expect(counts).toEqual({ exported: 3 - refused, queueFull: 0, refused });
    expect(problems).toEqual([expect.stringContaining(text)]);
  },
);

test("huge keys are cut, and no request exceeds the 4 MiB that gRPC servers take", async () => {
  const collector = await startCollector("grpc");
  const { enter, counts, close } = await open(`grpc://127.0.0.1:${collector.port}`, {
    OTEL_BSP_MAX_EXPORT_BATCH_SIZE: "5000",
  });

  enter(2_000, "€".repeat(20_000));
  await until("all have arrived", () => counts.exported === 2_000);
  await close();

  expect(collector.spans[0]?.values["restate.invocation.target"]).toMatch(/^Shop\/€{995}… /);
});

test.for([
  ["OTEL_TRACES_SAMPLER", "xray"],
  ["OTEL_EXPORTER_OTLP_TIMEOUT", "30s"],
  ["OTEL_EXPORTER_OTLP_COMPRESSION", "zstd"],
  ["OTEL_BSP_SCHEDULE_DELAY", "0"],
  ["OTEL_RESOURCE_ATTRIBUTES", "region=north,people=eva,tom,share=9%"],
] as const)("spans arrive with %s=%s", async ([name, value]) => {
  const collector = await startCollector("http");
  const { enter, close } = await open(`otlp+http://127.0.0.1:${collector.port}`, { [name]: value });

  enter(1);
  await until("it has arrived", () => collector.spans.length === 1);
  await close();

  expect(collector.requests).toHaveLength(1);
});

const busy = (status: number, after: string) => ({
  answer: { status, body: "", headers: { "retry-after": after } },
});

test.for([
  ["otlp+http", busy(429, "120"), 120_000],
  ["otlp+http", busy(503, "Tue, 01 Jan 2030 00:03:00 GMT"), 180_000],
  ["otlp+http", busy(503, "86400"), 900_000],
  ["grpc", { refusal: { code: 14, delay: { seconds: 120, nanos: 5e8 } } }, 120_500],
  ["grpc", { refusal: { code: 8, delay: { seconds: 180 } } }, 180_000],
] as const)("%s: after %j the next request waits %i ms", async ([scheme, refusal, pauseMs]) => {
  const collector = await startCollector(scheme === "grpc" ? "grpc" : "http");
  Object.assign(collector, refusal);
  const { enter, counts, problems, delaysMs, wake, close } = await open(
    `${scheme}://127.0.0.1:${collector.port}`,
    { OTEL_BSP_MAX_EXPORT_BATCH_SIZE: "2" },
  );

  enter(1);
  await until("it has planned a retry", () => delaysMs.length === 2);
  enter(4);
  const planned = [...delaysMs];
  Object.assign(collector, { refusal: undefined, answer: { status: 200, body: "" } });
  wake();
  await until("the retry has arrived", () => counts.exported > 0);
  await close();

  expect(planned).toEqual([1, pauseMs]);
  expect(problems[0]).toContain("asks for a pause");
});

test("a node that stops does not interrupt a long pause", async () => {
  const collector = Object.assign(await startCollector("http"), busy(429, "120"));
  const { enter, problems, close } = await open(`otlp+http://127.0.0.1:${collector.port}`);

  enter(1);
  await until("a request has failed", () => problems.length > 0);
  await close();

  expect(collector.requests).toHaveLength(1);
});

test.for([
  ["grpc", { refusal: { code: 8 } }, { exported: 0, refused: 1 }],
  ["grpc", { refusal: { code: 3, delay: { seconds: 1 } } }, { exported: 0, refused: 1 }],
  ["otlp+http", busy(400, "1"), { exported: 0, refused: 1 }],
  ["otlp+http", { answer: { status: 200, body: "x".repeat(100_000) } }, { exported: 1 }],
  [
    "otlp+http",
    { answer: { status: 200, body: "", headers: { "set-cookie": "x".repeat(30_000) } } },
    { exported: 1 },
  ],
] as const)("%s: the final answer number %# gets no retry", async ([scheme, answer, expected]) => {
  const collector = await startCollector(scheme === "grpc" ? "grpc" : "http");
  Object.assign(collector, answer);
  const { enter, counts, problems, close } = await open(`${scheme}://127.0.0.1:${collector.port}`);

  enter(1);
  await until("it has answered", () => problems.length > 0);
  await close();

  expect(counts).toMatchObject(expected);
  expect(collector.requests).toHaveLength(1);
});
