import process from "node:process";
import { assertPresent } from "#base/assert";
import { type NodePlatform, systemRandom } from "#cluster";
import { MemoryEngine, SortedRows } from "#engine";
import { type RunningNode, startNode } from "#node/node";
import { loadConfiguration, type StetConfiguration } from "#platform/config/index";
import { ConditionRegistry, createLogger, createMetrics } from "#platform/telemetry/index";
import { VERSION } from "#platform/version";
import type { createTransport } from "#runtime/invoker/index";
import type { TestPortNumbers, TestSettings } from "./api.ts";
import { MemoryDisk, memoryFiles } from "./memory-disk.ts";
import type { ResponseGate } from "./response-gate.ts";
import { TestPorts } from "./test-ports.ts";
import type { TestClock } from "./test-time.ts";

const SETTINGS: TestSettings = {
  STET_CLUSTER_NAME: "test",
  STET_NODE_NAME: "test",
  STET_DEFAULT_NUM_PARTITIONS: "1",
  STET_AUTO_PROVISION: "true",
  // `TestPorts` listens on this address. Without the setting, the node would warn about open ports.
  STET_BIND_IP: "127.0.0.1",
  STET_INGRESS__SHUTDOWN_DELAY: "0s",
  STET_LOG_FILTER: "error,stet::metadata=debug",
};

export interface TestNodeParts {
  readonly time: TestClock;
  readonly connect: typeof createTransport;
  readonly ports?: TestPortNumbers | undefined;
  readonly gate?: ResponseGate | undefined;
  /** Receives the log instead of standard error. */
  readonly log?: { write(line: string): unknown } | undefined;
}

/** Runs a node on in-memory disks, which survive a restart of the node. */
export class TestMachine {
  readonly #configuration: StetConfiguration;
  readonly #parts: TestNodeParts;
  readonly #rows = new SortedRows();
  readonly #platform: NodePlatform;
  #node: RunningNode | undefined;
  #conditions: ConditionRegistry | undefined;
  #ports: TestPorts | undefined;

  constructor(settings: TestSettings, parts: TestNodeParts) {
    this.#configuration = configurationOf(settings);
    this.#parts = parts;
    this.#platform = {
      files: memoryFiles(this.#configuration.node.baseFolder),
      logDisk: new MemoryDisk(),
      snapshotDisk: new MemoryDisk(),
      defer: (run) => void setImmediate(run),
    };
  }

  get node(): RunningNode {
    return assertPresent(this.#node, "a test server is started once it is used");
  }

  async start(ports = this.#parts.ports ?? {}): Promise<void> {
    const { time, connect, log = process.stderr } = this.#parts;
    const logger = createLogger({
      ...this.#configuration.telemetry,
      isTerminal: false,
      write: (_, line) => void log.write(line),
    });
    const testPorts = new TestPorts(ports, this.#parts.gate);
    this.#ports = testPorts;
    this.#conditions = new ConditionRegistry({ clock: time, scheduler: time, logger });
    this.#node = await startNode({
      configuration: this.#configuration,
      logger,
      metrics: createMetrics({
        clusterName: "test",
        nodeName: "test",
        version: VERSION,
        watchesProcess: false,
      }),
      conditions: this.#conditions,
      version: VERSION,
      appliesRulesByDefault: true,
      world: {
        clock: time,
        scheduler: time,
        random: systemRandom,
        cluster: { platform: this.#platform },
        openEngine: async () => new MemoryEngine(this.#rows),
        openSuspects: () => undefined,
        connect,
        watchProcess: () => async () => IDLE_PROCESS,
        // The clock of a test must not pass work that runs in another thread.
        precompress: () => undefined,
        openPorts: () => testPorts,
        end: (error) => {
          throw error;
        },
      },
    });
  }

  /** Writes a line for the author of the test. */
  note(text: string): void {
    (this.#parts.log ?? process.stderr).write(`${text}\n`);
  }

  /** Stops the node, and starts it again with the same addresses and stored data. */
  async restart(): Promise<void> {
    const { ingress, admin } = this.node.addresses;
    await this.close();
    await this.start({ ingress: portOf(ingress), admin: portOf(admin) });
  }

  /**
   * Stops the node, and interrupts running handlers immediately. A normal shutdown would wait
   * several seconds for them, on a test clock that may be stopped.
   */
  async close(): Promise<void> {
    await this.#ports?.dismissCallers();
    this.#node?.invoker.close();
    await this.#node?.close();
    this.#conditions?.close();
  }
}

function portOf(url: string): number {
  return Number(new URL(url).port);
}

/** Reports an idle process, so that a test server never warns about its machine's resources. */
const IDLE_PROCESS = { disk: undefined, memory: [], openFiles: undefined, busyShare: 0 };

/**
 * Caches configurations by their settings. Tests use few distinct ones, and loading one can take as
 * long as a test.
 */
const configurations = new Map<string, StetConfiguration>();
const CONFIGURATIONS_MAX = 100;

function configurationOf(settings: TestSettings): StetConfiguration {
  const key = JSON.stringify(settings);
  const known = configurations.get(key);
  if (known !== undefined) return known;
  if (configurations.size >= CONFIGURATIONS_MAX) configurations.clear();
  const { configuration } = loadConfiguration({
    environment: { ...SETTINGS, ...settings },
    hostName: "test",
    readFile: () => "",
  });
  configurations.set(key, configuration);
  return configuration;
}
