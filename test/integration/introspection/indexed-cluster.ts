/** Partitions with invocations of every kind, and SQL over them with and without an index. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import {
  createIntrospection,
  type Introspection,
  type SqlIndexSource,
} from "#api/introspection/index";
import { systemClock, systemScheduler } from "#cluster";
import type { InvocationList } from "#core/api-types/lists";
import { parseFilter } from "#core/filter-words/index";
import type { InvocationId } from "#core/model/index";
import { type KeyValueEngine, WriteBatch } from "#engine";
import { FakeCluster } from "#fixtures/partition-cluster";
import { bytes, request, target } from "#fixtures/partition-commands";
import { createPartitionScanner } from "#runtime/partition/index";
import { readFixtures } from "../../simulation/stored-data/fixture.ts";
import { SILENT_LOGGER } from "../admin/admin-harness.ts";
import { BUILT_WORKER } from "./introspection-harness.ts";
import { EMPTY_RULES, snapshotOf } from "./schema-fixture.ts";

/** In the keys of rows. */
const INVOCATION_TABLE = 2;
const LOOK_MS = 50;

/** Ids of the invocations that filter words find, in the order of the alphabet. */
export async function idsFound(introspection: Introspection, words: string): Promise<string[]> {
  const filter = parseFilter(words);
  if (!filter.ok) throw new Error(filter.problem);
  const { terms } = filter;
  for (;;) {
    const question = { kind: "list", terms, sort: "newest", after: undefined, limit: 500 } as const;
    const answer = Buffer.from(await introspection.ask(question));
    const { indexing, invocations } = JSON.parse(answer.toString()) as InvocationList;
    if (indexing === null) return invocations.map(({ id }) => id).sort();
    await sleep(LOOK_MS);
  }
}

export class IndexedCluster {
  readonly cluster: FakeCluster;
  readonly #folder = mkdtempSync(join(tmpdir(), "mirror-"));
  readonly #opened: Introspection[] = [];
  readonly #sent = new Set<InvocationId>();

  private constructor(cluster: FakeCluster) {
    this.cluster = cluster;
  }

  /** Stores invocations of every status and kind, as a build has recorded them for partition 3. */
  static async start(
    replicas: readonly number[] = [1],
    engine?: KeyValueEngine,
  ): Promise<IndexedCluster> {
    const time = { ...systemClock, ...systemScheduler };
    const cluster = await FakeCluster.start({ replicas, time });
    if (engine !== undefined) await cluster.restart(1, engine);
    const batch = new WriteBatch();
    // The tests expect the states and counts of this recording, which a later one need not have.
    const recording = readFixtures().find(({ name }) => name === "v5");
    for (const { key, value } of recording?.end.rows ?? []) {
      if (key[2] === INVOCATION_TABLE) batch.put(key, value);
    }
    if (batch.count < 50) throw new Error("There are few recorded invocations");
    for (const nodeId of replicas) await cluster.node(nodeId).engine.write(batch);
    return new IndexedCluster(cluster);
  }

  /** SQL on a node. */
  open(
    nodeId: number,
    hasSqlIndex: boolean,
    folder = join(this.#folder, `${this.#opened.length}`),
    more: Pick<
      SqlIndexSource,
      "isLarge" | "lookMs" | "memoryRowsMax" | "searchesPayloads" | "bytesMax"
    > = {},
    limits: { readonly queryTimeoutMs?: number } = {},
  ): Introspection {
    const { host } = this.cluster.node(nodeId);
    const opened = createIntrospection({
      scanner: createPartitionScanner(host),
      sqlIndex: hasSqlIndex ? { feed: host.feed, folder, ...more } : undefined,
      schema: () => snapshotOf([]),
      rules: () => EMPTY_RULES,
      ...limits,
      serverVersion: "1.8.1",
      logger: SILENT_LOGGER,
      workerUrl: BUILT_WORKER,
      isSecret: more.memoryRowsMax !== undefined,
    });
    this.#opened.push(opened);
    return opened;
  }

  async send(id: InvocationId, handler: string, input = "p"): Promise<void> {
    const content = request(id, { target: target({ handler }), payload: bytes(input) });
    const asked = {
      kind: "append-invocation",
      request: content,
      mode: "send",
      // The partition would take a second fresh request with this id for a retry of the first.
      fresh: !this.#sent.has(id),
    } as const;
    this.#sent.add(id);
    await this.cluster.node(1).host.request(id, asked);
  }

  async close(): Promise<void> {
    for (const introspection of this.#opened) await introspection.close();
    await this.cluster.close();
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
