import type { InvocationId, StreamAddress, StreamOffset } from "#core/model/index";
import type { StreamReadMode } from "#core/state-machine/streams/read-page";
import { appendOf, valuesIn, withResets } from "#fixtures/stream-commands";
import type { FaultKind } from "../nodes/node-faults.ts";
import type { NodeSimulationOptions } from "../nodes/node-simulation.ts";
import { decodeValue, SimAttempt } from "../nodes/sim-attempt.ts";
import { SimCaller } from "../nodes/sim-caller.ts";
import { SimCluster } from "../nodes/sim-cluster.ts";
import { SimDeployment } from "../nodes/sim-deployment.ts";
import { SimLedger } from "../nodes/sim-ledger.ts";
import type { SimServer } from "../nodes/sim-server.ts";
import type { SimRandom } from "../sim-random.ts";
import { SimWorld } from "../sim-world.ts";
import { StreamClient } from "./stream-client.ts";
import { handlersOf, MANIFEST, type Question, type StepLedger } from "./stream-handlers.ts";

/** What a run amounted to. */
export interface StreamReport {
  readonly seed: number;
  readonly virtualMs: number;
  readonly events: number;
  readonly commits: number;
  readonly runs: number;
  readonly resets: number;
  readonly kills: number;
  readonly leaderships: number;
  readonly faults: string;
}

/** One stream, with what its clients know. */
interface Chat {
  readonly address: StreamAddress;
  /** The invocations that have written it and were not killed. */
  readonly answered: Question[];
  /** Acknowledged messages in their order, by the word that they begin with. */
  readonly acknowledged: Map<string, string[]>;
  /** What each reader has got in the end, by its name. */
  readonly read: Map<string, readonly unknown[]>;
}

const REST_MS = 180_000;
/** So many streams are written at once, for a while, that nodes gather their appends. */
const CROWD = { streams: 60, durationMs: 1_200 };
const VIEWS = ["all", "committed"] as const;
const USUAL_FAULTS: readonly FaultKind[] = ["crash", "freeze", "transfer", "partition", "handlers"];

function chatOf(name: string): Chat {
  const address = { scope: undefined, name };
  return { address, answered: [], acknowledged: new Map(), read: new Map() };
}

/**
 * Steps write drafts and clients append, on whole nodes with faults, while readers follow on all
 * of them. The handlers and the clients say what the streams must have, and not the product.
 */
export class StreamSimulation {
  readonly #seed: number;
  readonly #world: SimWorld;
  readonly #random: SimRandom;
  readonly #ledger: SimLedger;
  readonly #cluster: SimCluster;
  readonly #caller: SimCaller;
  readonly #client: StreamClient;
  readonly #steps: StepLedger = { journaled: new Map(), committed: new Set(), runs: 0 };
  readonly #chats = ["red", "green"].map(chatOf);
  readonly #crowd = Array.from({ length: CROWD.streams }, (_, i) => chatOf(`crowd-${i}`));
  #isDisturbed = true;
  #kills = 0;
  #resets = 0;

  constructor(seed: number, { onLine, threads = 1 }: NodeSimulationOptions = {}) {
    const world = new SimWorld(seed);
    const random = world.random.fork();
    const ledger = new SimLedger(world);
    [this.#seed, this.#world, this.#random, this.#ledger] = [seed, world, random, ledger];
    if (onLine !== undefined) ledger.onLine = (line) => this.#cluster.log(line);
    const handlers = handlersOf(() => this.#client, this.#steps);
    const deployment = new SimDeployment(world, MANIFEST, (self) => (connection) => {
      return new SimAttempt(self, connection, { ledger, handlers });
    });
    const partitionCount = random.pick([1, 3]);
    const settings = { threads, partitionCount, nodeCopies: 2, concurrentAttemptsMax: 1_000 };
    this.#cluster = new SimCluster({ world, ledger, random, deployment, settings, onLine });
    const { servers } = this.#cluster;
    this.#caller = new SimCaller({ world, ledger, servers: () => servers }, world.random.fork());
    this.#client = new StreamClient(world, servers);
  }

  /** Runs to the end; throws on the first violation. */
  async run(): Promise<StreamReport> {
    this.#world.afterEvent = () => this.#cluster.check();
    try {
      await this.#play();
      for (const chat of [...this.#chats, ...this.#crowd]) this.#check(chat);
      await this.#cluster.converge();
      this.#cluster.check();
    } catch (error) {
      const place = `seed ${this.#seed} at ${this.#world.nowMs.toFixed(1)} ms`;
      throw new Error(`${place}: ${(error as Error).stack}`, { cause: error });
    }
    return {
      seed: this.#seed,
      virtualMs: Math.round(this.#world.nowMs),
      events: this.#world.eventCount,
      commits: this.#steps.committed.size,
      runs: this.#steps.runs,
      resets: this.#resets,
      kills: this.#kills,
      leaderships: this.#cluster.leadershipCount,
      faults: [...this.#cluster.faults.counts].map((count) => count.join(" ")).join(", "),
    };
  }

  async #play(): Promise<void> {
    const [cluster, chats] = [this.#cluster, this.#chats];
    await cluster.start(3);
    await this.#world.settle(this.#caller.register("handlers"));
    await this.#world.settle(cluster.offer("Chat"));
    const creating = chats.map(({ address }) => this.#client.insist(address, { kind: "ensure" }));
    await this.#world.settle(Promise.all(creating));
    const readers = this.#watch(
      chats.flatMap((chat) => [
        ...cluster.servers.flatMap((server) =>
          VIEWS.map((view) => this.#follow(chat, server, view)),
        ),
        this.#followByHandler(chat),
      ]),
    );
    const crowdDelayMs = this.#random.nextBelow(4_000);
    const writers = this.#watch([
      ...chats.flatMap((chat) => [
        this.#converse(chat),
        this.#append(chat, "once"),
        this.#append(chat, "producer"),
      ]),
      ...this.#crowd.map((chat) => this.#joinCrowd(chat, crowdDelayMs)),
    ]);
    await this.#disturb();
    await cluster.until(writers, REST_MS, () => "a writer does not end");
    const close = appendOf([], { closes: true });
    const closers = this.#watch(chats.map(({ address }) => this.#client.insist(address, close)));
    await cluster.until(
      () => closers() && readers(),
      REST_MS,
      () => "a reader does not end",
    );
  }

  /** @returns a function that tells whether all have ended */
  #watch(works: readonly Promise<unknown>[]): () => boolean {
    let isDone = false;
    Promise.all(works).then(
      () => (isDone = true),
      (error: Error) => this.#ledger.violate(`A client broke: ${error.stack}`),
    );
    return () => isDone;
  }

  async #disturb(): Promise<void> {
    const [random, { faults }] = [this.#random, this.#cluster];
    faults.kinds = [...faults.kinds.filter(() => random.oneIn(2)), ...USUAL_FAULTS];
    const endMs = this.#world.nowMs + random.between(6_000, 16_000);
    while (this.#world.nowMs < endMs) {
      await this.#world.runFor(random.between(1, 1_200));
      if (random.oneIn(4)) await this.#crashAtWork();
      else faults.act();
    }
    this.#cluster.log("faults stop");
    this.#isDisturbed = false;
    faults.heal();
    this.#cluster.startAll();
  }

  /** A leader crashes while a record is on its way, and is started again soon. */
  async #crashAtWork(): Promise<void> {
    const { servers } = this.#cluster;
    const isAtWork = ({ cluster }: SimServer): boolean =>
      (cluster?.groups() ?? []).some(
        ({ role, lastIndex, commit }) => role === "leader" && commit < lastIndex,
      );
    const endMs = this.#world.nowMs + 300;
    this.#world.after(301, () => undefined);
    await this.#world.runUntil(() => this.#world.nowMs > endMs || servers.some(isAtWork), REST_MS);
    const server = servers.find(isAtWork);
    if (server === undefined) return;
    await this.#world.runFor(this.#random.nextBelow(15) / 10);
    this.#cluster.log(`${server.name} crashes at work`);
    server.crash();
    await this.#world.runFor(this.#random.between(100, 1_500));
    this.#cluster.startAll();
  }

  /** One invocation after the other writes the stream, and an operator kills some of them. */
  async #converse({ address, answered }: Chat): Promise<void> {
    const random = this.#random;
    const object = `Chat/${address.name}-writer`;
    for (let i = 0; this.#isDisturbed; i++) {
      const plan = { steps: random.between(1, 2), sleepMs: random.pick([0, 400]) };
      const question = { stream: address.name, name: `${address.name}:${i}`, ...plan };
      const isKilled = random.oneIn(4);
      if (isKilled) {
        const sent = await this.#invoke(`send/${object}/answer`, question.name, question);
        await this.#caller.pause(random.nextBelow(400));
        await this.#caller.operate(sent.headers.get("x-restate-id") as InvocationId, "kill");
        this.#kills++;
      }
      const { status, body } = await this.#invoke(`call/${object}/answer`, question.name, question);
      if (status === 200) answered.push(question);
      else if (!isKilled) this.#ledger.violate(`${question.name} fails: ${Buffer.from(body)}`);
    }
    const { status, body } = await this.#invoke(`call/${object}/check`, "last", address.name);
    if (status !== 200) this.#ledger.violate(`A writer is left: ${Buffer.from(body)}`);
  }

  #invoke(path: string, key: string, json: unknown) {
    const request = {
      method: "POST",
      path: `/restate/${path}`,
      headers: { "idempotency-key": key },
    };
    return this.#caller.request({ port: "ingress", ...request, json });
  }

  /** A producer repeats an append until it is answered; a plain client sends each only once. */
  async #append(
    { address, acknowledged }: Chat,
    id: "once" | "producer",
    untilMs = Number.POSITIVE_INFINITY,
  ): Promise<void> {
    const messages: string[] = [];
    acknowledged.set(id, messages);
    for (let sequence = 0; this.#isDisturbed && this.#world.nowMs < untilMs; sequence++) {
      const message = `${id} ${sequence}`;
      const producer = id === "once" ? undefined : { id, epoch: 0, sequence };
      const append = appendOf([message], { producer });
      const outcome = await this.#client.insist(address, append, producer ? undefined : 1);
      if (outcome?.kind === "done") messages.push(message);
      else if (outcome !== undefined) this.#ledger.violate(`${message}: ${outcome.message}`);
      await this.#client.pause(this.#random.nextBelow(id === "once" ? 60 : 400));
    }
  }

  /**
   * Writes a stream of the crowd, and then reads it. Only one node is asked to close it, so that a
   * node whose writes are stuck does not go unnoticed. A node that is gone for good is replaced.
   */
  async #joinCrowd(chat: Chat, delayMs: number): Promise<void> {
    await this.#client.insist(chat.address, { kind: "ensure" });
    await this.#client.pause(delayMs);
    await this.#append(chat, "once", this.#world.nowMs + CROWD.durationMs);
    const close = appendOf([], { closes: true });
    let server = this.#client.anyServer();
    while ((await this.#client.write(chat.address, close, server)) === undefined)
      if (server.isRetired) server = this.#client.anyServer();
    await this.#follow(chat, this.#cluster.servers[0] as SimServer, "committed");
  }

  /** Reads to the end. After a failure or a reload it resumes by its offset, on any node. */
  async #follow({ address, read }: Chat, first: SimServer, view: StreamReadMode): Promise<void> {
    const values: unknown[] = [];
    let [server, from, born] = [
      first,
      "start" as StreamOffset | "start",
      undefined as number | undefined,
    ];
    for (;;) {
      const bytesMax = this.#random.pick([1, 100, 100_000]);
      const page = await this.#client.read(server, {
        address,
        from,
        view,
        bytesMax,
        born,
        waitMs: 2_000,
      });
      if (page?.kind === "refused") throw new Error(`A reader is told: ${page.message}`);
      values.push(...valuesIn(page?.chunks ?? []));
      if (page?.isAtEnd) break;
      [from, born] = [page?.next ?? from, page?.born];
      if (page === undefined || this.#random.oneIn(50))
        [server, born] = [this.#client.anyServer(), undefined];
    }
    const shown = view === "all" ? withResets(values) : values;
    if (first.machine === 1)
      this.#resets += values.filter((each) => typeof each === "object").length;
    read.set(`${view} from ${first.name}`, shown);
  }

  async #followByHandler({ address: { name }, read }: Chat): Promise<void> {
    const { body } = await this.#invoke(`call/Chat/${name}-reader/follow`, name, name);
    read.set("a handler", decodeValue(body) as unknown[]);
  }

  #check({ address, answered, acknowledged, read }: Chat): void {
    const committed = read.get("committed from n1") as readonly string[];
    const compare = (what: string, found: unknown, wanted: unknown): void => {
      const [is, should] = [JSON.stringify(found), JSON.stringify(wanted)];
      if (is !== should) this.#ledger.violate(`${address.name}: ${what} has ${is}, not ${should}`);
    };
    for (const [name, values] of read) compare(`the reader ${name}`, values, committed);
    compare("the view", committed, [...new Set(committed)]);
    const bySource = Map.groupBy(committed, (message) => message.split(" ")[0] as string);
    for (const [id, messages] of acknowledged) {
      compare(id, bySource.get(id)?.filter((each) => messages.includes(each)) ?? [], messages);
    }
    for (const { name, steps } of answered) {
      compare(name, bySource.get(name), [`${name} 0`, `${name} 1`].slice(0, steps));
    }
    // The commit of an invocation that was killed may or may not have been sent.
    const { journaled, committed: commits } = this.#steps;
    for (const step of new Set([...bySource.keys(), ...commits])) {
      const isOwn = step.startsWith(`${address.name}:`) && step.includes(".");
      if (isOwn) compare(`the step ${step}`, bySource.get(step), journaled.get(step));
    }
  }
}
