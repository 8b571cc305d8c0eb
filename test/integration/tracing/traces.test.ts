// Real nodes export the traces of a real SDK's calls. Needs the built server.
import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import grpc from "@grpc/grpc-js";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { findServerPorts } from "#fixtures/free-ports";
import { NodeProcess } from "#fixtures/node-process";
import { OtlpCollector } from "#fixtures/otlp-collector";
import { printTree, type ReceivedSpan } from "#fixtures/otlp-spans";
import { until } from "../../compat/conformance/support/wait.ts";
import { awakeables, CALLER_ID, newTrace, post, serveTraced } from "./traced-services.ts";

/** A bound for hangs, not for speed. */
const TIMEOUT_MS = 180_000;

const deployment = await serveTraced();
const collector = await OtlpCollector.start("http");
const SETTINGS = {
  TRACING_ENDPOINT: `otlp+http://127.0.0.1:${collector.port}`,
  DEFAULT_NUM_PARTITIONS: "4",
  OTEL_BSP_SCHEDULE_DELAY: "20",
};

afterAll(() => {
  deployment.close();
  collector.close();
});

/** The spans of a trace and of those that it has sent to, once so many invocations have ended. */
function spansOf(traceId: string, endCount: number): Promise<ReceivedSpan[]> {
  return until(
    `${endCount} invocations have ended`,
    () => {
      const own = collector.spans.filter((span) => span.traceId === traceId);
      const sent = collector.spans.filter(({ links }) =>
        own.some(({ spanId }) => spanId === links?.[0]?.spanId),
      );
      const ids = [traceId, ...sent.map((span) => span.traceId)];
      // A busy machine makes calls wait for a slot.
      const spans = collector.spans.filter(
        (span) => ids.includes(span.traceId) && span.values["stet.queue"] !== "slot",
      );
      return (
        spans.filter(({ name }) => name.startsWith("invocation-end")).length >= endCount && spans
      );
    },
    TIMEOUT_MS,
  );
}

function withError({ name, status }: ReceivedSpan): string {
  return status?.code === 2 ? `${name}: ${status.message}` : name;
}

async function rowOf(node: NodeProcess, id: string) {
  const query = `SELECT status, trace_id FROM sys_invocation WHERE id = '${id}'`;
  const { text } = await post(`${node.admin}/query`, { query });
  return (JSON.parse(text) as { rows: { status: string; trace_id?: string }[] }).rows[0];
}

async function viewOf(node: NodeProcess, id: string) {
  const answer = await fetch(`${node.admin}/stet/invocations/${id}`);
  return (await answer.json()) as { state: string; trace?: unknown };
}

async function hasAllReplicas(nodes: readonly NodeProcess[]): Promise<boolean> {
  const texts = await Promise.all(
    nodes.map(async ({ node }) => (await fetch(`${node}/metrics`)).text()),
  );
  // Four partitions and the metadata.
  return texts.every((text) => {
    const counts = text.matchAll(/^restate_raft_groups\{.*role="(?:leader|voter)".*\} (\d+)$/gm);
    return counts.reduce((sum, [, count]) => sum + Number(count), 0) === 5;
  });
}

describe("one node that samples a fifth of the calls", { timeout: TIMEOUT_MS }, () => {
  let node: NodeProcess;

  beforeAll(async () => {
    const own = {
      STET_TRACING_SAMPLE_RATIO: "0.2",
      STET_TRACING_LINK_TEMPLATE: "https://tool.example/trace/{trace_id}",
    };
    node = await NodeProcess.start({ settings: { ...SETTINGS, ...own } });
    await deployment.register(node);
  }, TIMEOUT_MS);

  afterAll(() => node.dispose());

  test("a call tree continues the caller's trace, in spans, deployment, log, SQL and console", async () => {
    const { traceId, headers } = newTrace();

    const { id } = await post(`${node.ingress}/Order/place`, "a", {
      ...headers,
      tracestate: "shop=7",
    });

    const spans = await spansOf(traceId, 3);
    expect(printTree(spans, CALLER_ID, withError)).toEqual([
      "ingress Order/place",
      "  invocation-start Order/place",
      "    invocation-attempt Order/place",
      "      -> invocation-start Stock/{key}/refuse",
      "        invocation-attempt Stock/{key}/refuse",
      "        invocation-end Stock/{key}/refuse: sold out",
      "        invocation-scheduled Stock/{key}/refuse",
      "      invocation-start Stock/{key}/take",
      "        invocation-attempt Stock/{key}/take",
      "        invocation-end Stock/{key}/take",
      "      step pay",
      "    invocation-attempt Order/place: transient failure",
      "      step pay: the bank is away",
      "    invocation-end Order/place",
      "    sleep",
    ]);
    expect(new Set(spans.map(({ traceState }) => traceState))).toEqual(new Set(["shop=7"]));
    const attempts = spans.filter(({ name }) => name === "invocation-attempt Order/place");
    expect(deployment.attemptsOf(id)).toMatchObject(
      attempts.map(({ spanId }) => ({
        traceparent: `00-${traceId}-${spanId}-01`,
        tracestate: "shop=7",
      })),
    );
    expect(await node.whenSaid("Attempt failed")).toContain(`"trace_id":"${traceId}"`);
    expect((await rowOf(node, id))?.trace_id).toBe(traceId);
    expect((await viewOf(node, id)).trace).toEqual({
      id: traceId,
      url: `https://tool.example/trace/${traceId}`,
    });
  });

  test("calls without a context are sampled whole, and the others tell the deployment so", async () => {
    const calls = Array.from({ length: 200 }, () => post(`${node.ingress}/Order/nothing`, null));
    const unsampled = newTrace("00");
    const refused = await post(`${node.ingress}/Order/nothing`, null, unsampled.headers);
    const ids = (await Promise.all(calls)).map(({ id }) => id);

    const last = newTrace();
    await post(`${node.ingress}/Order/nothing`, null, last.headers);
    await spansOf(last.traceId, 1);
    const outcomes = [refused.id, ...ids].map((id) => {
      const spans = collector.spans.filter(
        ({ scope, values }) => scope === "services" && values["restate.invocation.id"] === id,
      );
      return `${spans.length} spans, flags ${String(deployment.attemptsOf(id)[0]?.["traceparent"]).slice(53)}`;
    });
    const sampled = outcomes.filter((each) => each === "4 spans, flags 01").length;
    expect(new Set(outcomes)).toEqual(new Set(["0 spans, flags 00", "4 spans, flags 01"]));
    expect(sampled).toBeGreaterThan(10);
    expect(sampled).toBeLessThan(80);
    expect(deployment.attemptsOf(refused.id)).toMatchObject([unsampled.headers]);
    expect((await viewOf(node, refused.id)).trace).toEqual({ id: unsampled.traceId, url: null });
  });

  test("a call over gRPC continues the trace of its metadata", async () => {
    const { traceId, headers } = newTrace();
    const client = new grpc.Client(new URL(node.ingress).host, grpc.credentials.createInsecure());
    const metadata = grpc.Metadata.fromHttp2Headers({ ...headers, tracestate: "shop=8" });
    const asItIs = (bytes: Buffer): Buffer => bytes;

    await new Promise((resolve, reject) => {
      client.makeUnaryRequest(
        "/Order/nothing",
        asItIs,
        asItIs,
        Buffer.alloc(0),
        metadata,
        (error) => (error ? reject(error) : resolve(client.close())),
      );
    });

    const spans = await spansOf(traceId, 1);
    expect(
      printTree(spans, CALLER_ID, ({ traceState = "" }) => traceState.trim()).map((line) =>
        line.trim(),
      ),
    ).toEqual(Array(4).fill("shop=8"));
  });

  test("a collector that is away is a problem, holds up no call, and gets the spans afterwards", async () => {
    const { traceId, headers } = newTrace();
    const isReported = async () =>
      (await (await fetch(`${node.node}/health`)).text()).includes("TRACES_NOT_EXPORTED");
    collector.answer = { status: 503, body: "" };

    await post(`${node.ingress}/Order/nothing`, null, headers);
    await until("the node reports it", isReported);
    collector.answer = { status: 200, body: "" };

    expect(await spansOf(traceId, 1)).toHaveLength(4);
    await until("the problem is over", async () => !(await isReported()));
  });

  test("a node that stops sends what it has", async () => {
    const { traceId, headers } = newTrace();
    await node.end();
    node.spawn({ OTEL_BSP_SCHEDULE_DELAY: "3600000" });
    await node.whenReady();
    await post(`${node.ingress}/Order/nothing`, null, headers);

    await node.end();

    const spans = collector.spans.filter(
      (span) => span.traceId === traceId && span.scope === "services",
    );
    expect({ spans: spans.length, exitCode: node.exitCode }).toEqual({ spans: 4, exitCode: 0 });
  });

  test("with a wrong address, a node says so, and passes the caller's context on", async () => {
    const headers = { ...newTrace().headers, tracestate: "shop=7" };
    node.spawn({ TRACING_ENDPOINT: "collector:4317" });
    await node.whenReady();

    const { id } = await post(`${node.ingress}/Order/nothing`, null, headers);

    expect(deployment.attemptsOf(id)).toMatchObject([headers]);
    expect(await (await fetch(`${node.node}/health`)).text()).toContain(
      "tracing-endpoint must be an address",
    );
  });
});

test("a trace goes on when the leader of a suspended invocation leaves", {
  timeout: TIMEOUT_MS,
}, async ({ onTestFinished }) => {
  const ports = await findServerPorts(3);
  const nodes = await Promise.all(
    ports.map((own, index) => {
      const cluster = {
        METADATA_CLIENT__ADDRESSES: `http://127.0.0.1:${ports[0]?.[2]}`,
        AUTO_PROVISION: `${index === 0}`,
        DEFAULT_REPLICATION: "3",
        STET_INGRESS__SHUTDOWN_DELAY: "0s",
      };
      const settings = { ...SETTINGS, ...cluster };
      return NodeProcess.start({
        name: `node-${index + 1}`,
        ports: own,
        settings,
        startsUnready: true,
      });
    }),
  );
  onTestFinished(async () => void (await Promise.all(nodes.map((node) => node.dispose()))));
  await Promise.all(nodes.map((node) => node.whenListening()));
  const [first] = nodes as [NodeProcess];
  await deployment.register(first);
  await until("every partition has three replicas", () => hasAllReplicas(nodes), TIMEOUT_MS);
  const { traceId, headers } = newTrace();
  const { id } = await post(`${first.ingress}/Desk/b/wait/send`, null, headers);
  await post(`${first.ingress}/Desk/b/next/send`, null, headers);
  const attempt = await until("it is suspended", () =>
    collector.spans.find(
      ({ values }) =>
        values["restate.invocation.id"] === id && values["stet.attempt.result"] === "suspended",
    ),
  );
  const leader = nodes.find(
    ({ name }) => attempt.resource["service.instance.id"] === `test/${name}`,
  );
  const other = nodes.find((node) => node !== leader) as NodeProcess;

  await leader?.end();
  await post(`${other.ingress}/restate/awakeables/${awakeables.get("b")}/resolve`, null);

  const spans = [
    ...new Map((await spansOf(traceId, 3)).map((span) => [span.spanId, span])).values(),
  ];
  const tree = printTree(spans, CALLER_ID);
  expect(tree).toHaveLength(spans.length);
  // How often it suspends while it calls depends on the machine.
  expect(new Set(tree)).toEqual(
    new Set([
      "ingress Desk/{key}/wait",
      "  invocation-start Desk/{key}/wait",
      "    invocation-attempt Desk/{key}/wait",
      "      invocation-start Stock/{key}/take",
      "        invocation-attempt Stock/{key}/take",
      "        invocation-end Stock/{key}/take",
      "    invocation-suspended Desk/{key}/wait",
      "    invocation-end Desk/{key}/wait",
      "ingress Desk/{key}/next",
      "  invocation-start Desk/{key}/next",
      "    invocation-queued Desk/{key}/next",
      "    invocation-attempt Desk/{key}/next",
      "    invocation-end Desk/{key}/next",
    ]),
  );
  const end = spans.find(({ name }) => name === "invocation-end Desk/{key}/wait");
  expect(end?.resource).not.toEqual(attempt.resource);
});

test("a schedule's call starts a trace, and with encryption no span has the message of an error", {
  timeout: TIMEOUT_MS,
}, async ({ onTestFinished }) => {
  const folder = mkdtempSync(join(tmpdir(), "stet-tracing-"));
  const keyFile = join(folder, "master.key");
  writeFileSync(keyFile, randomBytes(32).toString("base64"), { mode: 0o600 });
  const settings = { ...SETTINGS, STET_ENCRYPTION__MASTER_KEY_FILE: keyFile };
  const node = await NodeProcess.start({ name: "secret", folder, settings });
  onTestFinished(() => node.dispose().then(() => rmSync(folder, { recursive: true })));
  await deployment.register(node);
  const schedule = { cron: "0 0 1 1 *", call: "Order/place", json: "c" };
  const headers = { "content-type": "application/json" };
  const url = `${node.admin}/stet/schedules/yearly`;
  const answer = await fetch(url, { method: "PUT", headers, body: JSON.stringify(schedule) });
  expect(answer.ok, await answer.text()).toBe(true);

  await post(`${url}/trigger`, {});

  const root = await until("it has started", () =>
    collector.spans.find(({ resource }) => resource["service.instance.id"] === "test/secret"),
  );
  const spans = await spansOf(root.traceId, 3);
  const lines = printTree(spans, root.spanId, withError).map((line) => line.trim());
  expect(lines).toHaveLength(spans.length - 1);
  expect(lines).toEqual(
    expect.arrayContaining([
      "step pay: error 500",
      "invocation-end Stock/{key}/refuse: error 409",
      "sleep",
    ]),
  );
  expect(JSON.stringify(spans)).not.toMatch(/sold out|bank|sealed:/);
  const view = await viewOf(node, root.values["restate.invocation.id"] ?? "");
  expect(view.trace).toEqual({ id: root.traceId, url: null });
});
