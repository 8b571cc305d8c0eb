/** Nodes in this process that export snapshots and start from them, and services that they call. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, beforeEach, expect, vi } from "vitest";
import { systemScheduler } from "#async/timers";
import { openOperatorTransport } from "#cli/operator/operator-calls";
import { systemClock } from "#cluster";
import type { Conditions } from "#core/conditions/condition-table";
import { until } from "#fixtures/back-off";
import { type ServedDeployment, serveMeasured } from "#fixtures/metrics-services";
import { FakeS3, S3_BUCKET, S3_KEY, S3_REGION, S3_SECRET } from "#fixtures/s3-server";
import { type RunningNode, startNode } from "#node/node";
import { systemWorld } from "#node/system-world";
import type { NodeWorld } from "#node/world";
import { loadConfiguration } from "#platform/config/index";
import { ConditionRegistry, createLogger, createMetrics } from "#platform/telemetry/index";

/** A snapshot as operators see it. */
export interface Row {
  readonly partitionId: number;
  readonly snapshotId: string;
  readonly appliedIndex: number;
  readonly path: string;
  readonly location: string;
}

/** A node, and what it says to be wrong. */
export interface TestNode extends RunningNode {
  readonly conditions: Conditions;
}

type Variables = Readonly<Record<string, string>>;

/**
 * A bound for hangs, not for speed. Nodes, services, store and clients share one event loop for
 * some 600 turns: 3 s on a quiet machine, and 47 s were seen on one with much more work than cores.
 */
const TIMEOUT_MS = 300_000;

/** Keys in all of four partitions; `work` adds 1 to the first, 2 to the second, and so on. */
export const KEYS = ["a", "b", "c", "d", "e", "f", "g", "h"];

/** The delay of the send that `work` makes. */
export const LATER_MS = 3_600_000;

/** The world of a node that starts so much later. */
export function later(aheadMs: number): Partial<NodeWorld> {
  return { clock: { ...systemClock, nowMs: () => systemClock.nowMs() + aheadMs } };
}

/** What a test works with; made anew for each. */
export class SnapshotLab {
  folder = "";
  #server: FakeS3 | undefined;
  #deployment: ServedDeployment | undefined;
  #nodes: TestNode[] = [];

  /** Registers what happens before and after the tests of a file. */
  static use(): SnapshotLab {
    vi.setConfig({ testTimeout: TIMEOUT_MS, hookTimeout: TIMEOUT_MS });
    const lab = new SnapshotLab();
    beforeAll(async () => {
      lab.#deployment = await serveMeasured();
    });
    afterAll(async () => {
      await lab.#deployment?.close();
    });
    beforeEach(async () => {
      lab.folder = mkdtempSync(join(tmpdir(), "stet-restore-"));
      lab.#server = await FakeS3.start();
      lab.#nodes = [];
    });
    afterEach(async () => {
      for (const node of lab.#nodes) await node.close();
      await lab.#server?.close();
      rmSync(lab.folder, { recursive: true, force: true });
    });
    return lab;
  }

  get server(): FakeS3 {
    return this.#server as FakeS3;
  }

  /** Address of the services. */
  get services(): string {
    return `http://127.0.0.1:${this.#deployment?.port}`;
  }

  /** Settings for snapshots in a folder. */
  readonly directory = (): Variables => ({
    WORKER__SNAPSHOTS__DESTINATION: `file://${this.folder}/archive`,
  });

  /** Settings for snapshots in a bucket. */
  readonly s3 = (): Variables => ({
    WORKER__SNAPSHOTS__DESTINATION: `s3://${S3_BUCKET}/clusters/one`,
    WORKER__SNAPSHOTS__AWS_ENDPOINT_URL: this.server.endpoint,
    WORKER__SNAPSHOTS__AWS_ALLOW_HTTP: "true",
    WORKER__SNAPSHOTS__AWS_ACCESS_KEY_ID: S3_KEY,
    WORKER__SNAPSHOTS__AWS_SECRET_ACCESS_KEY: S3_SECRET,
    WORKER__SNAPSHOTS__AWS_REGION: S3_REGION,
  });

  /** Starts a node; on the data that one of that name has left, if there was one. */
  async start(
    name: string,
    variables: Variables,
    world: Partial<NodeWorld> = {},
  ): Promise<TestNode> {
    const environment: Record<string, string> = {
      STET_NODE_NAME: name,
      AWS_EC2_METADATA_DISABLED: "true",
      STET_BASE_DIR: join(this.folder, "data"),
      STET_DEFAULT_NUM_PARTITIONS: "4",
      STET_BIND_IP: "127.0.0.1",
      STET_BIND_PORT: "0",
      STET_INGRESS__BIND_PORT: "0",
      STET_ADMIN__BIND_PORT: "0",
    };
    for (const [key, value] of Object.entries(variables)) environment[`STET_${key}`] = value;
    const { configuration } = loadConfiguration({
      environment,
      hostName: "h",
      readFile: () => "",
    });
    const logger = createLogger({
      ...configuration.telemetry,
      isTerminal: false,
      write: () => undefined,
    });
    const metrics = createMetrics({ clusterName: "c", nodeName: name, version: "1" });
    const conditions = new ConditionRegistry({
      clock: systemClock,
      scheduler: systemScheduler,
      logger,
    });
    const started = await startNode({
      configuration,
      logger,
      metrics,
      conditions,
      world: { ...systemWorld, ...world },
      version: "1",
      environment: {},
    });
    const node = { ...started, conditions };
    this.#nodes.push(node);
    return node;
  }

  async stop(node: TestNode): Promise<void> {
    this.#nodes.splice(this.#nodes.indexOf(node), 1);
    await node.close();
  }

  /** State in all partitions, an awakeable that is waited for, and a send for later. */
  async work(node: RunningNode): Promise<void> {
    await post(`${node.addresses.admin}deployments`, { uri: this.services });
    for (const [i, key] of KEYS.entries()) await call(node, `Tally/${key}/add`, i + 1);
    await call(node, "Worker/wait/send", "waiting");
    await until(async () => (await call(node, "Tally/waiting/remembered")) !== null);
    await call(node, `Tally/later/add/send?delay=${LATER_MS}ms`, 100);
  }
}

/** Makes an operator's call to a node. */
export async function ask<T>(node: RunningNode, service: string, request: object = {}): Promise<T> {
  const calls = openOperatorTransport({ connectTimeoutMs: 5_000 });
  const address = new URL(node.addresses.node).host;
  const payload = new TextEncoder().encode(JSON.stringify(request));
  try {
    const reply = await calls.callAddress({ address, service }, payload, { timeoutMs: 20_000 });
    return JSON.parse(new TextDecoder().decode(reply)) as T;
  } finally {
    await calls.close();
  }
}

/** Posts JSON. */
export function post(url: string, body?: unknown): Promise<Response> {
  const headers = { "content-type": "application/json" };
  return fetch(url, { method: "POST", headers, body: JSON.stringify(body) });
}

/** Calls a handler that has to answer. */
export async function call(node: RunningNode, path: string, body?: unknown): Promise<unknown> {
  const response = await post(`${node.addresses.ingress}${path}`, body);
  expect(response.status, path).toBeLessThan(300);
  return response.json();
}

/** What the keys have come to. */
export async function totals(node: RunningNode): Promise<unknown[]> {
  return Promise.all(KEYS.map((key) => call(node, `Tally/${key}/add`, 0)));
}
