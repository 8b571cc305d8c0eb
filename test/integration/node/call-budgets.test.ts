/**
 * What a call costs, in counts that do not depend on the speed of the machine. A budget may be
 * lowered, but never raised: a change that needs more has to save it elsewhere.
 * `call-costs.test.ts` has the budgets of a cluster, and `flat-costs.test.ts` those of big objects.
 */
import { once } from "node:events";
import type { HeapProfiler } from "node:inspector";
import { afterAll, beforeAll, expect, test } from "vitest";
import { findFreePorts } from "#fixtures/free-ports";
import { NodeProcess } from "#fixtures/node-process";
import { Deployment, Generator } from "../../bench/helpers.ts";
import type { Requests } from "../../bench/load/jobs.ts";
import { WORKLOADS } from "../../bench/workloads.ts";

const BUDGETS = {
  plain: { kilobytes: 36, records: 2 },
  counter: { kilobytes: 44, records: 2 },
  steps: { kilobytes: 60, records: 5 },
};
const CALLS = 2_000;
/**
 * Until V8 has optimized the code, a call allocates more. So one round within the budget counts.
 */
const ROUNDS_MAX = 20;

let node: NodeProcess;
let deployment: Deployment;
let generator: Generator;
let inspector: WebSocket;

beforeAll(async () => {
  const [deploymentPort = 0, inspectorPort] = await findFreePorts(2);
  const address = `127.0.0.1:${inspectorPort}`;
  [node, deployment, generator] = await Promise.all([
    NodeProcess.start({ settings: { NODE_OPTIONS: `--inspect=${address}` } }),
    Deployment.start("light", deploymentPort),
    Generator.start(),
  ]);
  const registration = await fetch(`${node.admin}/deployments`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ uri: `http://127.0.0.1:${deploymentPort}` }),
  });
  expect(registration.status).toBe(201);
  const targets = await (await fetch(`http://${address}/json`)).json();
  inspector = new WebSocket(
    (targets as [{ webSocketDebuggerUrl: string }])[0].webSocketDebuggerUrl,
  );
  await once(inspector, "open");
});

afterAll(async () => {
  inspector.close();
  generator.stop();
  deployment.stop();
  await node.dispose();
});

async function inspect(method: string, params = {}): Promise<unknown> {
  inspector.send(JSON.stringify({ id: 1, method, params }));
  const [{ data }] = (await once(inspector, "message")) as [{ data: string }];
  return (JSON.parse(data) as { result: unknown }).result;
}

/** The bytes that the main thread of the node allocates during some work, as V8 samples them. */
async function bytesAllocatedBy(work: () => Promise<void>): Promise<number> {
  await inspect("HeapProfiler.startSampling", {
    includeObjectsCollectedByMajorGC: true,
    includeObjectsCollectedByMinorGC: true,
  });
  await work();
  const sum = ({ selfSize, children }: HeapProfiler.SamplingHeapProfileNode): number =>
    children.reduce((bytes, child) => bytes + sum(child), selfSize);
  const sampled = await inspect("HeapProfiler.stopSampling");
  return sum((sampled as HeapProfiler.StopSamplingReturnType).profile.head);
}

async function call(requests: Requests): Promise<void> {
  const ports = [Number(new URL(node.ingress).port)];
  const job = { ports, serverPids: [], clients: 128, warmupMs: 0, durationMs: 600_000 };
  expect(await generator.run({ ...job, requests, total: CALLS })).toMatchObject({ errors: 0 });
}

async function appliedRecords(): Promise<number> {
  const lines = (await (await fetch(`${node.node}/metrics`)).text()).split("\n");
  return lines
    .filter((line) => line.startsWith("restate_partition_apply_command_duration_seconds_count"))
    .reduce((sum, line) => sum + Number(line.split(" ").at(-1)), 0);
}

test.for(Object.entries(BUDGETS))("a call of %s keeps to its budget", async ([name, budget]) => {
  const requests = WORKLOADS.find((each) => each.name === name)?.requests(name) as Requests;
  const before = await appliedRecords();

  const kilobytes: number[] = [];
  while (kilobytes.length < ROUNDS_MAX && Math.min(...kilobytes) >= budget.kilobytes) {
    kilobytes.push((await bytesAllocatedBy(() => call(requests))) / CALLS / 1_000);
  }

  const records = ((await appliedRecords()) - before) / kilobytes.length / CALLS;
  expect(Math.min(...kilobytes)).toBeLessThan(budget.kilobytes);
  expect(records).toBeCloseTo(budget.records, 1);
});
