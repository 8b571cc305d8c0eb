import { z } from "zod";
import { decodeJson, encodeJson } from "#base/json-bytes";
import { ServerError } from "#errors";
import { notLeader } from "#partition/inspection/leader-question";
import { pause } from "../pause.ts";
import { Heartbeat } from "../snapshots/index.ts";
import type { BackupList, BackupName, BackupStatus } from "./api-types.ts";
import { isoTime } from "./backup-format.ts";
import type { BackupHost } from "./backup-host.ts";
import { BackupKeeper, isAutomatic, nameAt, type Order } from "./backup-keeper.ts";
import { readCatalog } from "./catalog.ts";
import { LeaderCall, PartitionWork } from "./partition-work.ts";
import { describeFolder } from "./restore-point.ts";

/** The node that leads it keeps the backups. */
const KEEPER_PARTITION = 0;
const SYNC_SERVICE = "backups.sync";
/** Time between two cuts while the log is archived, and between two syncs otherwise. */
const CUT_MS = 1_000;
const SYNC_MS = 2_000;

const CREATE = new LeaderCall<Order, undefined>("create");
const DELETE = new LeaderCall<string, undefined>("delete");
const STATUS = new LeaderCall<null, BackupStatus>("status");

const NAME_RULE = 'up to 64 letters, digits, ".", "_" and "-", and not "latest"';
const nameSchema = z.string().regex(/^(?!latest$)[A-Za-z0-9][\w.-]{0,63}$/);
const createSchema = z.object({ name: nameSchema.optional(), isFull: z.boolean().optional() });

type News = Partial<NonNullable<BackupKeeper["news"]>>;

/** The part of backups that every node has: it answers operators and the keeper, or is that. */
export class BackupNode {
  readonly #host: BackupHost;
  readonly #work: PartitionWork;
  readonly #heartbeat: Heartbeat;
  readonly #closing = new AbortController();
  readonly #startedAt: string;
  /** With the leadership that it belongs to. */
  #keeping: { readonly term: number; readonly keeper: BackupKeeper } | undefined;
  #status: BackupStatus | undefined;
  #released: readonly number[] = [];

  constructor(host: BackupHost) {
    this.#host = host;
    this.#work = new PartitionWork(host);
    this.#startedAt = isoTime(host.clock.nowMs());
    this.#heartbeat = new Heartbeat({
      ...host,
      folder: async () => host.store,
      // A node that stops has handed its leadership over, unless it is the last one.
      isWriting: () =>
        this.#leadingTerm() !== undefined && this.#keeping?.keeper.hasFolder === true,
    });
    this.#answerAsKeeper();
    this.#answerOperators();
    host.cluster.calls.register(SYNC_SERVICE, async (payload) =>
      encodeJson(this.#hear(decodeJson(payload))),
    );
  }

  /** As of a few seconds ago. A node that has heard nothing expects a backup since its start. */
  get status(): BackupStatus {
    const { store, settings } = this.#host;
    const intervalMs = isAutomatic(this.#host) ? settings.intervalMs : undefined;
    const dueAt = intervalMs === undefined ? undefined : this.#startedAt;
    return this.#status ?? { location: store.location, count: 0, intervalMs, dueAt };
  }

  /** Index up to which the log of a partition may be cut; undefined if backups have no say. */
  archivedIndex(partitionId: number): number | undefined {
    const isArchived = this.#host.settings.archiveIntervalMs && isAutomatic(this.#host);
    const archived = isArchived ? (this.#released[partitionId] ?? 0) : undefined;
    const needed = this.#work.neededIndex(partitionId);
    return needed === undefined ? archived : Math.min(needed - 1, archived ?? needed);
  }

  start(): void {
    void this.#run();
    this.#heartbeat.start();
  }

  /** Call it before the store is closed, and `whenIdle` after that. */
  async close(): Promise<void> {
    this.#closing.abort();
    this.#keeping?.keeper.close();
    await this.#heartbeat.close();
  }

  /** Resolves when the engine is not read any more. */
  whenIdle(): Promise<void> {
    return this.#work.close();
  }

  async #run(): Promise<void> {
    const { clock, scheduler, settings } = this.#host;
    const { signal } = this.#closing;
    const { archiveIntervalMs } = settings;
    const tickMs = archiveIntervalMs === undefined ? SYNC_MS : Math.min(CUT_MS, archiveIntervalMs);
    let isAnnounced = false;
    while (!signal.aborted) {
      const startMs = clock.monotonicMs();
      this.#work.hear(undefined, 0);
      const keeper = this.#keeper();
      const applied = keeper && (await this.#sync(keeper));
      if (applied !== undefined && keeper === this.#keeper()) keeper?.tick(applied);
      if (keeper?.hasFolder === true && !isAnnounced) {
        // The first regular beat comes too late for a restore right after this node's start.
        isAnnounced = true;
        this.#heartbeat.announce().catch(() => undefined);
      }
      await pause(scheduler, Math.max(0, startMs + tickMs - clock.monotonicMs()), signal);
    }
  }

  /** Undefined unless this node is the keeper now. */
  #keeper(): BackupKeeper | undefined {
    if (this.#closing.signal.aborted) return undefined;
    const term = this.#leadingTerm();
    if (term !== this.#keeping?.term) {
      this.#keeping?.keeper.close();
      const announce = () => this.#heartbeat.beatNow();
      this.#keeping =
        term === undefined ? term : { term, keeper: new BackupKeeper(this.#host, announce) };
    }
    return this.#keeping?.keeper;
  }

  #leadingTerm(): number | undefined {
    const processor = this.#host.partitions.processor(KEEPER_PARTITION);
    return processor?.isLeader === true ? processor.log.term : undefined;
  }

  /** Tells all nodes the news; resolves with the highest applied index of each partition. */
  async #sync(keeper: BackupKeeper): Promise<number[]> {
    const { calls, membership } = this.#host.cluster;
    const news = encodeJson(keeper.news ?? {});
    const applied: number[] = [];
    const strangers: number[] = [];
    const tell = async ({ nodeId }: { readonly nodeId: number }) => {
      try {
        const target = { nodeId, service: SYNC_SERVICE };
        const answer = await calls.call(target, news, { timeoutMs: CUT_MS });
        for (const [id, index] of decodeJson<[number, number][]>(answer)) {
          applied[id] = Math.max(index, applied[id] ?? 0);
        }
      } catch (error) {
        // A node that cannot be reached hears the next news.
        if ((error as { code?: string }).code === "SERVICE_UNKNOWN") strangers.push(nodeId);
      }
    };
    const nodes = membership.nodes().filter(({ isAlive }) => isAlive);
    await Promise.all(nodes.map(tell));
    keeper.strangers = strangers;
    return applied;
  }

  #hear({ status, released, runningId, endedId = 0 }: News): [number, number][] {
    const { partitions } = this.#host;
    this.#status = status ?? this.#status;
    this.#released = released ?? this.#released;
    this.#work.hear(runningId, endedId);
    return partitions.partitionIds.map((id) => [id, partitions.processor(id)?.appliedIndex ?? 0]);
  }

  #answerAsKeeper(): void {
    const asKeeper = async <T>(work: (keeper: BackupKeeper) => Promise<T>): Promise<T> => {
      const keeper = this.#keeper();
      if (keeper === undefined) throw notLeader(KEEPER_PARTITION);
      return work(keeper).catch((error: unknown) => {
        throw keeper === this.#keeper() ? error : notLeader(KEEPER_PARTITION);
      });
    };
    const done = () => undefined;
    CREATE.answer(this.#host, (order) => asKeeper((keeper) => keeper.create(order).then(done)));
    DELETE.answer(this.#host, (name) => asKeeper((keeper) => keeper.delete(name).then(done)));
    STATUS.answer(this.#host, () =>
      asKeeper(async (keeper) => {
        // What is wrong with the store may be in the status already.
        if (keeper.news === undefined) await keeper.load();
        return keeper.status;
      }),
    );
  }

  #answerOperators(): void {
    const host = this.#host;
    const { calls } = host.cluster;
    calls.register("backups.create", async (payload) => {
      const request = parse(createSchema, payload);
      const { name = nameAt(host.clock.nowMs()), isFull = false } = request;
      await CREATE.ask(host, KEEPER_PARTITION, { name, isFull });
      return encodeJson({ name } satisfies BackupName);
    });
    calls.register("backups.delete", async (payload) => {
      const { name } = parse(z.object({ name: nameSchema }), payload);
      await DELETE.ask(host, KEEPER_PARTITION, name);
      return encodeJson({ name } satisfies BackupName);
    });
    calls.register("backups.status", async () =>
      encodeJson(await STATUS.ask(host, KEEPER_PARTITION, null)),
    );
    calls.register("backups.list", async () => {
      const { store, origin } = host;
      const { catalog = { ...origin, backups: [] } } = await readCatalog(store);
      return encodeJson((await describeFolder({ store, catalog })) satisfies BackupList);
    });
  }
}

function parse<T>(schema: z.ZodType<T>, payload: Uint8Array): T {
  const { data, error } = schema.safeParse(decodeJson(payload));
  if (error === undefined) return data;
  const isSwitch = error.issues[0]?.path[0] === "isFull";
  const [field, expected] = isSwitch ? ["isFull", "true or false"] : ["name", NAME_RULE];
  const text = `"${field}" of a backup is ${expected}`;
  throw new ServerError("INVALID_ARGUMENT", text, { details: { field, expected } });
}
