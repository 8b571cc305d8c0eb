/** All that outlives a cluster: clients, their ledgers, and what they are promised. */
import type { SubscriptionStatus } from "#core/api-types/subscriptions";
import { type BackedUpBank, movedBy, type Order } from "../nodes/backed-up-bank.ts";
import { SimKafka } from "../nodes/sim-kafka.ts";
import type { SimWorld } from "../sim-world.ts";
import { FeedClient } from "./feed-client.ts";
import { DESTINATION, type Entry, eventsOf, FEATURE_HANDLERS, Notes, TOPIC } from "./notes.ts";
import { WebhookReceiver } from "./webhook-receiver.ts";

export const BROKER = "kafka-1";
export const FEED_TOPIC = "changes";
export const GROUP = "readers";
export const SUBSCRIPTION = "sub_11XHoawrCiWtv8kzhEyGtsR";
export const ANSWER_MS = 300_000;

/** By name, the handler that each rule covers. */
const RULES = {
  notes: "Ledger/append",
  transfers: "Bank/transfer",
  "transfers-again": "Bank/transfer",
  programs: "Program/run",
  flows: "Flow/run",
};

/** A restore as the outside knows it. */
export interface Restore {
  /** The cluster whose moment it is. */
  readonly original: BackedUpBank;
  readonly timeMs: number;
}

export class Outside {
  notes = new Notes();
  feed = new FeedClient();
  receiver: WebhookReceiver;
  #isDestroyed = false;
  /** Transfers that had completed before the restored moment. */
  #completed: readonly Order[] = [];

  constructor(seed: number) {
    this.receiver = new WebhookReceiver(seed);
  }

  /** What is known now, for another future. */
  fork(): Outside {
    const { notes, feed, receiver } = this;
    const parts = { notes: notes.fork(), feed: feed.fork(), receiver: receiver.fork() };
    return Object.assign(new Outside(0), parts);
  }

  /** From now on, nothing of the doomed scope may show. */
  noteDestruction(): void {
    this.#isDestroyed = this.feed.isDestroyed = this.receiver.isDestroyed = true;
  }

  /** What the clusters of a world work with. */
  surround(world: SimWorld) {
    const kafka = new SimKafka(world);
    const broker = kafka.addBroker(BROKER);
    broker.createTopic(FEED_TOPIC, 1);
    this.notes.writeTo(broker);
    return { broker, parts: { world, kafka, receiver: this.receiver, handlers: FEATURE_HANDLERS } };
  }

  /** Turns events, the change feed and the subscription on. */
  async setUp(bank: BackedUpBank): Promise<void> {
    const caller = bank.caller();
    const properties = { "bootstrap.servers": BROKER };
    await caller.administer("POST /kafka-clusters", { name: "c", properties });
    await caller.administer(`PUT /stet/events/destinations/${DESTINATION}`, {
      url: `http://receiver${this.receiver.path}`,
      secret: this.receiver.secrets[0],
      retry_initial_interval: "200ms",
      retry_max_interval: "2s",
    });
    for (const [name, covered] of Object.entries(RULES)) {
      const [service, handler] = covered.split("/");
      const rule = { destination: DESTINATION, service, handler };
      await caller.administer(`PUT /stet/events/rules/${name}`, rule);
    }
    const kafka = { cluster: "c", topic: FEED_TOPIC };
    await caller.administer("PATCH /stet/change-feed", { services: ["Account", "Ledger"], kafka });
    const [source, sink] = [`kafka://c/${TOPIC}`, "service://Ledger/append"];
    const options = { "group.id": GROUP, "session.timeout.ms": "3000" };
    await caller.administer("POST /subscriptions", { id: SUBSCRIPTION, source, sink, options });
  }

  /** Turns to a restored cluster, which is paused, and releases it. */
  async turnTo(bank: BackedUpBank, { original, timeMs }: Restore): Promise<void> {
    // The time of a cut is that of a node, whose clock may be wrong.
    const keptUntilMs = timeMs - original.ledger.clockAheadMs;
    const kept = (toldMs = keptUntilMs) => (toldMs < keptUntilMs ? toldMs : undefined);
    for (const order of original.orders) {
      const [acknowledgedMs, completedMs] = [kept(order.acknowledgedMs), kept(order.completedMs)];
      bank.orders.push({ ...order, acknowledgedMs, completedMs });
    }
    this.#completed = bank.orders.filter(({ completedMs }) => completedMs !== undefined);
    this.notes.doubt(keptUntilMs);
    const requests = this.receiver.eventCount + this.receiver.repeatCount;
    await bank.world.settle(this.feed.turnTo(bank, keptUntilMs), ANSWER_MS);
    if (
      bank.attempted.size > 0 ||
      this.receiver.eventCount + this.receiver.repeatCount > requests
    ) {
      throw new Error("A paused cluster has called a handler or sent an event");
    }
    await bank.operate("cluster.release");
  }

  /**
   * Lets the cluster finish its work, and throws unless it has kept all promises.
   *
   * @param hasRecords false if the cluster cannot reach the broker
   */
  async check(bank: BackedUpBank, { hasRecords = true } = {}): Promise<void> {
    const { world, orders } = bank;
    if (hasRecords) await this.#whenRead(bank);
    const accounts = await bank.finish();
    const moved = new Set(movedBy(orders, accounts));
    for (const { name, acknowledgedMs } of orders) {
      if (acknowledgedMs !== undefined && !moved.has(name)) throw new Error(`${name} is lost`);
    }
    for (const { name, id } of this.#completed) {
      if (id !== undefined && bank.attempted.has(id)) throw new Error(`${name} has run again`);
    }
    const entries = await world.settle(this.notes.read(bank, hasRecords), ANSWER_MS);
    if (this.#isDestroyed) await world.settle(this.notes.checkDestroyed(bank), ANSWER_MS);
    const results = (some: readonly Entry[]) => [
      ...some.map((entry) => ["Ledger/append", entry] as const),
      ...orders.flatMap(({ call, name }) => (moved.has(name) ? [[call.name, name] as const] : [])),
    ];
    const notices = Object.entries(RULES).flatMap(([rule, covered]) =>
      results(entries).flatMap(([handler, result]) =>
        handler === covered ? [[rule, result]] : [],
      ),
    );
    const due = [...eventsOf(entries, accounts), ...notices];
    this.receiver.check(due, eventsOf(this.notes.entries, accounts));
    if (this.receiver.violations.length > 0) throw new Error(this.receiver.violations[0]);
    await world.settle(this.feed.check(bank, entries, accounts), ANSWER_MS);
  }

  /** Lets time pass until the subscription has reached the end of the topic. */
  async #whenRead(bank: BackedUpBank): Promise<void> {
    const [{ world }, caller] = [bank, bank.caller()];
    for (const endMs = world.nowMs + ANSWER_MS; ; await world.runFor(500)) {
      const asking = caller.administer<SubscriptionStatus>(
        `GET /stet/subscriptions/${SUBSCRIPTION}`,
      );
      const status = await world.settle(asking, ANSWER_MS);
      if (this.notes.ends.every((end, at) => status.streams[at]?.offset === end)) return;
      if (status.state === "paused" || world.nowMs > endMs) {
        throw new Error(`The subscription does not reach the end: ${JSON.stringify(status)}`);
      }
    }
  }
}
