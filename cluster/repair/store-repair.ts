import { dirname, join } from "node:path";
import { sleep } from "#async/sleep";
import { ClusterError } from "#base/cluster-error";
import { errorMessage } from "#base/error-message";
import { isDiskFull, isStoreFailure, type KeyValueEngine, watchReads } from "#engine";
import { createMessage } from "#raft";
import type { IncomingSnapshot, NodeTransport, SnapshotTransport } from "#transport";
import type { ClusterOptions, EngineFactory } from "../cluster-options.ts";
import type { DataDirectory } from "../membership/data-directory.ts";
import type { MultiRaft } from "../multiraft/multi-raft.ts";
import type { Replica } from "../multiraft/replica.ts";
import type { ReplicaStatus } from "../multiraft/replica-status.ts";
import type { StateMachine } from "../multiraft/state-machine.ts";
import type { ClusterDocuments } from "../placement/cluster-documents.ts";
import { findPlacement } from "../placement/placement-table.ts";
import { METADATA_GROUP } from "../placement/replica-locations.ts";
import { ImageExchange, NO_REPLICA } from "./image-exchange.ts";
import { throwIfRefused } from "./refused-store.ts";
import { type LostReplica, type RepairRecord, RepairRecordFile } from "./repair-record.ts";
import {
  canOpenEmptyStore,
  describeNeeded,
  findObstacle,
  finishSwap,
  isReadable,
  noteSwapBack,
  REPLACEMENTS_PERIOD_MS,
  type ReplaceStoreOptions,
  storedReplicasOf,
  writeNewStore,
} from "./replace-store.ts";
import { ReplacementCheck } from "./replacement-check.ts";
import { RestartTurns, sharesPartition } from "./restart-turns.ts";
import { awaitSources, type UnusableStore } from "./unusable-store.ts";

/** The parts of a node that exist once its log is open. */
export interface RepairedNode {
  readonly multiRaft: MultiRaft;
  readonly transport: NodeTransport;
  readonly documents: ClusterDocuments;
  /** Transfers this node's leaderships, and resolves after `deadlineMs` at the latest. */
  handOver(deadlineMs: number): Promise<void>;
}

const CHECK_MS = 1_000;
/** The pause after a check that found an obstacle doubles up to this, since it may read a lot. */
const CHECK_MS_MAX = 30_000;
/** A node finishes its start before it restarts, unless that takes this many checks. */
const START_CHECKS_MAX = 60;
const HAND_OVER_MS = 1_000;
/** The last damaged store is kept this long for inspection. */
const KEPT_MS = 7 * 24 * 3_600_000;
const EXPIRY_CHECK_MS = 3_600_000;

/**
 * Repairs a node whose store has failed; the folder's README has the steps. It costs
 * nothing, and writes nothing, before the first damage.
 */
export class StoreRepair {
  readonly #options: ClusterOptions;
  readonly #directory: DataDirectory;
  readonly #file: RepairRecordFile;
  readonly #closing = new AbortController();
  /** The store in use. It is undefined before it is open, and if the node repairs no stores. */
  #store: (ReplaceStoreOptions & { readonly engine: KeyValueEngine }) | undefined;
  #node: (RepairedNode & { readonly images: ImageExchange }) | undefined;
  #turns: RestartTurns | undefined;
  #checking: Promise<void> | undefined;
  /** The groups that the node may give up. It is undefined while the store must stay. */
  #mayLose: readonly number[] | undefined;
  /** The first error by which the store in use has shown its damage. */
  #damage: string | undefined;
  /** True once the restart waits only for running steps. */
  #hasTurn = false;
  #isRestarting = false;
  /** True once this start has begun to replace the store, unless it had to give that up. */
  #hasReplaced = false;
  /** The error of a start that had to keep a store on which the node cannot run. */
  #deadEnd: ClusterError | undefined;

  constructor(options: ClusterOptions, directory: DataDirectory) {
    this.#options = options;
    this.#directory = directory;
    this.#file = new RepairRecordFile(directory);
  }

  /** True if the store in use has failed. The node should then lead nothing. */
  get isDamaged(): boolean {
    return this.#damage !== undefined;
  }

  /**
   * Opens the store, after replacing it if it is damaged and that loses nothing.
   * @param connect is called only if the node has to ask its peers first
   * @throws ClusterError `STORE_CORRUPTED` if it can be neither opened nor replaced, and
   *   `DATA_DIRECTORY_LOCKED` if another process has it open
   */
  async openEngine(
    factory: EngineFactory,
    format: () => number,
    connect: UnusableStore["connect"],
  ): Promise<KeyValueEngine> {
    const [options, directory, file] = [this.#options, this.#directory, this.#file];
    const { repair } = options;
    const onDamage = (error: Error) => this.#noteDamage(error);
    if (repair === undefined) return factory(directory.enginePath, { onDamage, format });
    const open = async (path: string) =>
      watchReads(await factory(path, { onDamage, format }), onDamage);
    const parts = { options, repair, directory, file, open };
    finishSwap(parts);
    await noteSwapBack(parts);
    let { damage } = file.record;
    let engine = await open(directory.enginePath).catch(async (error: unknown) => {
      throwIfRefused(error, directory.enginePath);
      const mayBeDamage = directory.identity.isProvisioned && !isDiskFull(error);
      if (!mayBeDamage || !(await canOpenEmptyStore(parts))) throw error;
      damage = errorMessage(error);
      return undefined;
    });
    try {
      if (damage !== null) engine = await this.#replace(parts, { engine, connect }, damage);
    } catch (error) {
      await engine?.close().catch(() => undefined);
      throw error;
    }
    if (engine === undefined) throw this.#deadEnd;
    this.#store = { ...parts, engine };
    return engine;
  }

  /** Returns the store to run on: a new one if that loses nothing, and otherwise the old one. */
  async #replace(
    parts: ReplaceStoreOptions,
    { engine, connect }: Omit<UnusableStore, "onWaiting">,
    damage: string,
  ): Promise<KeyValueEngine | undefined> {
    const { options, directory, file } = parts;
    const { conditions } = options;
    const { mayLose } = file.record;
    // What other nodes could send a moment ago may be gone by any later start.
    if (mayLose.length > 0) file.update({ mayLose: [] });
    const isUsable = engine !== undefined && mayLose !== "all";
    const keep = (obstacle: string, isDeadEnd: boolean) => {
      this.#markDamaged(damage, obstacle);
      if (isDeadEnd) this.#deadEnd = deadEndError(directory, damage, obstacle);
      return engine;
    };
    const obstacle = findObstacle(parts);
    if (obstacle !== undefined) {
      if (!isUsable || !(await isReadable(parts, engine))) return keep(obstacle, !isUsable);
      // The error has passed, so the node does not need the new store that it cannot have.
      file.update({ damage: null });
      return engine;
    }
    const onWaiting = (reason: string) =>
      conditions?.report("STORE_DAMAGED", { detail: `${reason} (${damage})` });
    const answer = isUsable
      ? { covered: mayLose }
      : await awaitSources(parts, { engine, connect, onWaiting });
    if ("obstacle" in answer) return keep(answer.obstacle, true);
    conditions?.clear("STORE_DAMAGED");
    if ("opened" in answer) {
      file.update({ damage: null });
      return answer.opened;
    }
    file.update({ damage });
    conditions?.report("STORE_REBUILDING", { detail: `copying what is readable (${damage})` });
    this.#hasReplaced = true;
    const needed = await writeNewStore(parts, engine, answer.covered);
    if (needed !== undefined) {
      this.#hasReplaced = false;
      conditions?.clear("STORE_REBUILDING");
      return keep(needed, engine === undefined);
    }
    finishSwap(parts);
    return parts.open(directory.enginePath);
  }

  /**
   * Returns the error to report for a failed start. If damage caused it, the error has the remedy,
   * or the node ends so that its next start repairs the store.
   */
  explain(error: unknown): unknown {
    if (!this.isDamaged || !isStoreFailure(error)) return error;
    if (this.#deadEnd === undefined) this.#options.onFatal(error as Error);
    return this.#deadEnd ?? error;
  }

  /** Starts telling other nodes whether they may restart. Call it as soon as they can ask. */
  answerPeers(transport: NodeTransport): void {
    const { clock, isStarting } = this.#options;
    this.#turns = new RestartTurns(transport, clock, () => {
      const isBack = this.#file.record.lost.length === 0 && !(this.#hasReplaced && isStarting?.());
      if (this.#hasTurn || this.#isRestarting || !isBack) return "repairing";
      return this.#isRestartDue() ? "due" : "idle";
    });
  }

  /** Returns a transport of snapshots that passes the images requested here to this class. */
  divertImages(transport: SnapshotTransport): SnapshotTransport {
    const isRequested = ({ message }: IncomingSnapshot) => message.to === NO_REPLICA;
    return {
      sendSnapshot: (target, chunks) => transport.sendSnapshot(target, chunks),
      onSnapshot: (handler) =>
        transport.onSnapshot((snapshot) =>
          this.#node && isRequested(snapshot)
            ? this.#node.images.receive(snapshot)
            : handler(snapshot),
        ),
    };
  }

  /** Starts serving images, and continues a repair. Call it before any replica starts. */
  attach(node: RepairedNode): void {
    const { scheduler, logger } = this.#options;
    const sourcesOf = (replica: Replica) => otherReplicasOf(replica, node.documents);
    this.#node = { ...node, images: new ImageExchange({ ...node, scheduler, logger, sourcesOf }) };
    if (this.isDamaged) this.#startRepair();
    this.#inBackground(this.#followRebuild(node));
  }

  /** Starts a replica. One that has lost its state first waits for an image, in the background. */
  startReplica(replica: Replica, machine: StateMachine): void {
    const { group, log } = replica;
    const node = this.#node;
    const isLost =
      this.#file.record.lost.some((lost) => isSameReplica(lost, log)) &&
      machine.appliedIndex < Math.max(1, log.compacted.index);
    if (!isLost || node === undefined || node.multiRaft.staging.find(group, log.compacted.index)) {
      replica.start(machine);
      return;
    }
    const fetched = node.images.fetch(replica);
    this.#inBackground(fetched.then((hasImage) => void (hasImage && replica.start(machine))));
  }

  /** Corrects the status of a replica that waits for an image, which neither votes nor has data. */
  correctStatus<Status extends Pick<ReplicaStatus, "isStopped" | "isRestoring">>(
    group: number,
    status: Status,
  ): Status {
    if (this.#node?.images.isWaiting(group) !== true) return status;
    return { ...status, isStopped: true, isRestoring: this.#node.images.isReceiving(group) };
  }

  /** Ends the background work. Call it after closing the connections, before closing the engine. */
  async close(): Promise<void> {
    this.#closing.abort();
    await Promise.allSettled([this.#checking, this.#node?.images.whenImagesClosed()]);
  }

  #noteDamage(error: Error): void {
    if (this.#store === undefined || this.isDamaged) return;
    this.#markDamaged(errorMessage(error), undefined);
    this.#record([]);
    this.#startRepair();
  }

  #markDamaged(damage: string, obstacle: string | undefined): void {
    this.#damage = damage;
    this.#reportDamage(obstacle);
    this.#options.repair?.onDamaged((error) => this.#prepareRestart(error));
  }

  #reportDamage(obstacle: string | undefined): void {
    const detail = obstacle === undefined ? `${this.#damage}` : `${obstacle} (${this.#damage})`;
    this.#options.conditions?.report("STORE_DAMAGED", { detail });
  }

  /** Returns true, and releases the data directory, if a start after this error would repair. */
  #prepareRestart(error: unknown): boolean {
    const isUnusable = !this.#isRestarting && this.#deadEnd === undefined && isStoreFailure(error);
    if (isUnusable) this.#isRestarting = this.#record("all");
    if (this.#isRestarting) this.#directory.close();
    return this.#isRestarting;
  }

  /** Records the damage. Returns false if that fails, since a restart would then be useless. */
  #record(mayLose: RepairRecord["mayLose"]): boolean {
    if (!this.#directory.identity.isProvisioned) return false;
    try {
      this.#file.update({ damage: this.#damage ?? null, mayLose });
      return true;
    } catch (error) {
      this.#options.logger.warn("Could not record that the store is damaged", { error });
      return false;
    }
  }

  #startRepair(): void {
    const [store, node, { signal }] = [this.#store, this.#node, this.#closing];
    if (store === undefined || node === undefined) return;
    const { multiRaft, images } = node;
    const check = new ReplacementCheck({
      engine: store.engine,
      signal,
      isAlive: (nodeId) => multiRaft.isAlive(nodeId),
      async findSource({ group }) {
        const replica = multiRaft.replica(group);
        return replica && (await images.findSource(replica));
      },
    });
    this.#checking = this.#keepChecking(check, store, multiRaft);
    this.#inBackground(this.#checking);
    this.#inBackground(this.#keepHandingOver(node));
    this.#inBackground(this.#restartInTurn(node));
  }

  /** Keeps `#mayLose` current, and reports why the store must stay. */
  async #keepChecking(
    check: ReplacementCheck,
    store: ReplaceStoreOptions,
    multiRaft: MultiRaft,
  ): Promise<void> {
    const { scheduler, isStarting } = this.#options;
    const { signal } = this.#closing;
    const look = async () => {
      const obstacle = findObstacle(store);
      if (obstacle !== undefined) return obstacle;
      const needed = await check.findNeeded(storedReplicasOf(multiRaft.store, store));
      return needed && describeNeeded(needed, this.#options);
    };
    for (let i = 0; i < START_CHECKS_MAX && isStarting?.(); i++) {
      await sleep(scheduler, CHECK_MS, signal);
    }
    for (let pauseMs = CHECK_MS; !signal.aborted; await sleep(scheduler, pauseMs, signal)) {
      if (!sharesPartition(multiRaft)) continue;
      const obstacle = await look().catch(errorMessage);
      if (signal.aborted) return;
      this.#mayLose = obstacle === undefined ? check.coveredGroups : undefined;
      this.#reportDamage(
        this.#hasTurn
          ? "its repair waits for running steps, and for the nodes that their results need"
          : obstacle,
      );
      pauseMs = obstacle === undefined ? CHECK_MS : Math.min(2 * pauseMs, CHECK_MS_MAX);
    }
  }

  async #keepHandingOver({ multiRaft, handOver }: RepairedNode): Promise<void> {
    const { signal } = this.#closing;
    while (!signal.aborted) {
      for (const replica of multiRaft.replicas()) abdicateIfStopped(replica, multiRaft);
      await handOver(HAND_OVER_MS);
      await sleep(this.#options.scheduler, CHECK_MS, signal);
    }
  }

  /** Restarts the node as soon as its groups can spare it, and its running steps have ended. */
  async #restartInTurn({ multiRaft, handOver }: RepairedNode): Promise<void> {
    const { signal } = this.#closing;
    while (!this.#hasTurn) {
      await sleep(this.#options.scheduler, CHECK_MS, signal);
      if (signal.aborted) return;
      const isTurn = this.#isRestartDue() && (await this.#turns?.isTurn(multiRaft)) === true;
      // Another node may have gone down while the answers came.
      this.#hasTurn = isTurn && this.#isRestartDue() && !signal.aborted && this.#record([]);
    }
    await handOver(HAND_OVER_MS);
    await this.#options.repair?.finishSteps();
    if (signal.aborted) return;
    // The node starts no more handlers, so it restarts even if it now has to keep its store.
    this.#record(this.#mayLose ?? []);
    this.#isRestarting = true;
    const text = `The store is damaged, and the next start repairs it: ${this.#damage}`;
    this.#options.onFatal(new ClusterError("STORE_CORRUPTED", text));
  }

  #isRestartDue(): boolean {
    const multiRaft = this.#node?.multiRaft;
    if (multiRaft === undefined || this.#mayLose === undefined) return false;
    return this.#turns?.canBeSpared(multiRaft) === true;
  }

  /** Reports the lost replicas until they are back, and then the repair until its files expire. */
  async #followRebuild({ multiRaft }: RepairedNode): Promise<void> {
    const { conditions, scheduler, clock } = this.#options;
    const { signal } = this.#closing;
    const file = this.#file;
    while (file.record.lost.length > 0 && !signal.aborted) {
      const lost = file.record.lost.filter((each) => lacksState(each, multiRaft));
      if (lost.length < file.record.lost.length) file.update({ lost });
      const findings = lost.map(({ group }) => ({ partition: group - 1 }));
      conditions?.replace("STORE_REBUILDING", findings);
      if (lost.length > 0) await sleep(scheduler, CHECK_MS, signal);
    }
    conditions?.replace("STORE_REBUILDING", []);
    while (!signal.aborted) {
      const last = file.record.replacements.at(-1);
      if (last === undefined) return;
      const ageMs = clock.nowMs() - last.atMs;
      const detail = `the damaged files are in "${last.folder}" (${last.cause})`;
      const isRecent = ageMs < REPLACEMENTS_PERIOD_MS && last.folder !== null;
      conditions?.replace("STORE_REPAIRED", isRecent ? [{ detail }] : []);
      this.#deleteDamagedStores(ageMs > KEPT_MS);
      await sleep(scheduler, EXPIRY_CHECK_MS, signal);
    }
  }

  /** Deletes the damaged stores, except the last until it has expired. No replica needs them. */
  #deleteDamagedStores(hasExpired: boolean): void {
    const { replacements } = this.#file.record;
    const old = hasExpired ? replacements : replacements.slice(0, -1);
    const folders = old.flatMap(({ folder }) => folder ?? []);
    if (folders.length === 0 && !hasExpired) return;
    const parent = dirname(this.#directory.enginePath);
    for (const folder of folders) this.#options.repair?.removeFolder(join(parent, folder));
    const sinceMs = this.#options.clock.nowMs() - REPLACEMENTS_PERIOD_MS;
    const recent = old.filter(({ atMs }) => atMs > sinceMs);
    const emptied = recent.map((each) => ({ ...each, folder: null }));
    this.#file.update({ replacements: [...emptied, ...replacements.slice(old.length)] });
  }

  #inBackground(work: Promise<void>): void {
    work.catch((error: unknown) => {
      if (!this.#closing.signal.aborted) this.#options.onFatal(error as Error);
    });
  }
}

function deadEndError({ enginePath }: DataDirectory, damage: string, obstacle: string) {
  return new ClusterError(
    "STORE_CORRUPTED",
    `The store in "${enginePath}" has failed (${damage}), and was left as it is. Remove that ` +
      `cause if you can. Otherwise: ${obstacle}`,
  );
}

/**
 * Tells a follower of a stopped leader to campaign. The followers would otherwise wait for several
 * election timeouts, since the leader's node is alive. They ignore this once they have a new term.
 */
function abdicateIfStopped(replica: Replica, multiRaft: MultiRaft): void {
  if (!replica.isStopped) return;
  const { role, term, progress, confState, replicaId, group } = replica.status();
  if (role !== "leader") return;
  for (const { id } of progress.toSorted((left, right) => right.match - left.match)) {
    const nodeId = id !== replicaId && confState.voters.includes(id) && replica.nodeOf(id);
    if (!nodeId || !multiRaft.isAlive(nodeId)) continue;
    multiRaft.send(nodeId, group, { ...createMessage("timeout-now", id), from: replicaId, term });
    return;
  }
}

function isSameReplica(left: LostReplica, right: LostReplica): boolean {
  return left.group === right.group && left.replicaId === right.replicaId;
}

function lacksState(lost: LostReplica, multiRaft: MultiRaft): boolean {
  const { store } = multiRaft;
  if (!store.has(lost.group) || !isSameReplica(lost, store.group(lost.group))) return false;
  const status = multiRaft.replica(lost.group)?.status();
  return status === undefined || status.applied === 0 || status.isRestoring;
}

function otherReplicasOf({ group, replicaId, log }: Replica, { placement }: ClusterDocuments) {
  const { voters, learners } = log.confStateAt(log.lastIndex());
  const replicas =
    group === METADATA_GROUP
      ? [...voters, ...learners].map((nodeId) => ({ nodeId, replicaId: nodeId }))
      : ((placement && findPlacement(placement, group - 1))?.replicas ?? []);
  return replicas.filter((other) => other.replicaId !== replicaId);
}
