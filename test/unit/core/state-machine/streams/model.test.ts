// Method: clients, handlers and runs of steps do anything to a stream, while its store flushes,
// misses and crashes. Readers that follow it have to agree with a simple model, and a replica that
// flushes at other times with the same rows.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { parseOffset, type StreamOffset } from "#core/model/index";
import type { StreamReadMode } from "#core/state-machine/streams/read-page";
import { CRAMPED, ROOMY, TestPartition } from "#fixtures/partition";
import { END, isLocalId, local, output } from "#fixtures/partition-commands";
import { assertPartitionInvariants } from "#fixtures/partition-invariants";
import { appendOf, configureOf, messagesOf, openOf, withResets } from "#fixtures/stream-commands";
import { StreamPartition } from "#fixtures/stream-partition";
import { SimRandom } from "../../../../simulation/sim-random.ts";
import { StreamModel } from "./stream-model.ts";

const STEPS = 200;
const VIEWS = ["all", "committed"] as const;

interface Follower {
  from: StreamOffset | undefined;
  values: unknown[];
  /** Of a handler: the call that it waits for. */
  asked?: number | undefined;
}

class Run {
  readonly #streams: StreamPartition;
  readonly #random: SimRandom;
  /** A stream that is trimmed shows only an end of what the model has. */
  readonly #keptBytes: number | undefined;
  #model = new StreamModel();
  #followers = followers();
  #callers = ["a", "b"];
  #count = 0;
  #endFlush: (() => Promise<void>) | undefined;

  constructor(streams: StreamPartition, random: SimRandom) {
    this.#streams = streams;
    this.#random = random;
    this.#keptBytes = random.oneIn(2) ? undefined : random.pick([20, 200]);
  }

  async play(): Promise<void> {
    const weighted: readonly [number, () => Promise<unknown>][] = [
      [8, () => this.#append()],
      [20, () => this.#appendToDraft()],
      [8, () => this.#open()],
      [12, () => this.#begin()],
      [6, () => this.#commit()],
      [3, () => this.#leave()],
      [2, () => this.#close()],
      [10, () => this.#disturb()],
      [6, () => this.#follow(this.#random.pick(VIEWS))],
      [5, () => this.#followAsHandler()],
      [3, () => this.#compare()],
    ];
    const actions = weighted.flatMap(([weight, action]) =>
      Array<typeof action>(weight).fill(action),
    );
    await this.#create();
    for (let i = 0; i < STEPS; i++) await this.#random.pick(actions)();
    await this.#compare();
    await this.#endFlush?.();
  }

  async #create(): Promise<void> {
    [this.#model, this.#followers] = [new StreamModel(), followers()];
    const [caller, closesWithCaller] = [this.#caller(), this.#random.oneIn(4)];
    await this.#streams.call(caller, configureOf({ keptBytes: this.#keptBytes, closesWithCaller }));
    if (closesWithCaller) this.#model.owner = caller;
  }

  #caller(): string {
    return this.#random.pick(this.#callers);
  }

  #texts(): string[] {
    return Array.from({ length: this.#random.between(1, 3) }, () => `m${++this.#count}`);
  }

  /** Mostly the newest one. */
  #draft(): string {
    const drafts = [...this.#model.drafts.keys()].slice(this.#random.oneIn(3) ? -4 : -1);
    return drafts.length === 0 ? "1" : this.#random.pick(drafts);
  }

  async #append(): Promise<void> {
    if (this.#random.oneIn(2)) {
      const texts = this.#texts();
      const append = { kind: "append", messages: messagesOf(texts) } as const;
      const told = await this.#streams.call(this.#caller(), append);
      expect(told?.["status"] === undefined).toBe(this.#model.append(texts));
      return;
    }
    // So many rows are removed as a range.
    const lists = Array.from({ length: this.#random.oneIn(10) ? 70 : 2 }, () => this.#texts());
    const outcomes = await this.#streams.batch(lists.map((texts) => appendOf(texts)));
    expect(outcomes.map(({ kind }) => kind === "done")).toEqual(
      lists.map((texts) => this.#model.append(texts)),
    );
  }

  async #appendToDraft(): Promise<void> {
    const [texts, draft] = [this.#texts(), this.#draft()];
    const { kind } = await this.#streams.write(appendOf(texts, { draft }));
    expect(kind === "done").toBe(this.#model.append(texts, draft));
  }

  async #open(): Promise<void> {
    const [id, caller, keeps] = [`w${++this.#count}`, this.#caller(), this.#random.oneIn(3)];
    const told = await this.#streams.call(caller, openOf(id, keeps));
    expect(told?.["status"] === undefined).toBe(
      this.#model.open({ id, caller, keeps, draft: undefined }),
    );
  }

  async #begin(): Promise<void> {
    const { writer } = this.#model;
    if (writer !== undefined) this.#model.begin(await this.#streams.begin(writer.id));
  }

  async #commit(): Promise<void> {
    const [caller, draft] = [this.#caller(), this.#draft()];
    const sent = this.#model.drafts.get(draft)?.messages.length ?? 0;
    const count = sent + Number(this.#random.oneIn(10));
    const told = await this.#streams.call(caller, { kind: "commit", draft, count });
    const isDone = told?.["status"] === undefined;
    // The draft of an earlier writer may be trimmed.
    const isLost = this.#keptBytes !== undefined && !isDone && draft !== this.#model.writer?.draft;
    expect(isDone).toBe(this.#model.commit(caller, draft, isLost ? -1 : count));
  }

  async #leave(): Promise<void> {
    const caller = this.#caller();
    await this.#streams.ask(caller, { kind: "ensure" });
    this.#model.abandon(caller);
    if (this.#random.oneIn(3)) {
      await this.#streams.ask(caller, { kind: "abandon" }, false);
      return;
    }
    const origin = {
      invocationId: local(caller),
      requestId: undefined,
      deduplicationId: undefined,
    };
    if (this.#random.oneIn(2)) await this.#streams.attempt(caller, output(), END);
    else await this.#streams.apply({ kind: "kill-invocation", ...origin });
    if (this.#model.owner === caller) this.#model.close();
    this.#callers = this.#callers.map((each) => (each === caller ? `h${++this.#count}` : each));
  }

  async #close(): Promise<void> {
    if (this.#model.isClosed || this.#random.oneIn(4)) {
      await this.#streams.write({ kind: "delete" });
      await this.#create();
    } else if (this.#random.oneIn(2)) {
      await this.#streams.write(appendOf([], { closes: true }));
      this.#model.close();
    }
  }

  /** Begins a flush or ends it; or loses what is not written, and applies the log again. */
  async #disturb(): Promise<void> {
    const [streams, endFlush] = [this.#streams, this.#endFlush];
    this.#endFlush = undefined;
    if (this.#random.oneIn(6)) {
      const { engine, store, nowMs } = streams.partition;
      const reopened = await TestPartition.open(CRAMPED, engine, (id) => store.isLocal(id));
      streams.partition = Object.assign(await streams.replayTo(reopened), { nowMs });
    } else if (endFlush === undefined) this.#endFlush = streams.partition.beginFlush();
    else await endFlush();
    await streams.pass(this.#random.nextBelow(20));
  }

  /** @returns whether the reader is up to date */
  async #follow(view: StreamReadMode, follower = this.#followers[view]): Promise<boolean> {
    const bytesMax = this.#random.pick([1, 30, 10_000]);
    const page = await this.#streams.page(view, { from: follower.from, bytesMax });
    if (page.kind !== "page") {
      expect([page.code, this.#keptBytes]).toEqual(["STREAM_OFFSET_GONE", expect.any(Number)]);
      Object.assign(follower, { from: undefined, values: [] });
      return false;
    }
    follower.values.push(...page.values);
    follower.from = page.next;
    expect(page.isAtEnd).toBe(page.isUpToDate && this.#model.isClosed);
    return page.isUpToDate;
  }

  /** A handler waits exactly if it has all that is committed. */
  async #followAsHandler(): Promise<void> {
    const follower = this.#followers.handler;
    follower.asked ??= await this.#streams.ask("reader", { kind: "read", from: follower.from });
    const told = await this.#streams.told("reader", follower.asked);
    if (told === undefined) {
      this.#expectValues(follower.values, this.#model.committed);
      return;
    }
    const { messages, offset = "" } = told as { messages?: unknown[]; offset?: string };
    if (messages === undefined)
      expect([told["status"], this.#keptBytes]).toEqual([410, expect.any(Number)]);
    const values = messages === undefined ? [] : [...follower.values, ...messages];
    this.#followers.handler = { from: parseOffset(offset), values };
  }

  async #compare(): Promise<void> {
    for (const view of VIEWS) {
      for (const follower of [this.#followers[view], followers()[view]]) {
        while (!(await this.#follow(view, follower)));
        if (view === "all") this.#expectValues(withResets(follower.values), this.#model.shown);
        else this.#expectValues(follower.values, this.#model.committed);
      }
    }
  }

  #expectValues(found: readonly unknown[], wanted: readonly string[]): void {
    const trimmed = this.#keptBytes === undefined ? 0 : Math.max(0, wanted.length - found.length);
    expect(found).toEqual(wanted.slice(trimmed));
  }
}

function followers(): Record<StreamReadMode | "handler", Follower> {
  const fresh = (): Follower => ({ from: undefined, values: [] });
  return { all: fresh(), committed: fresh(), handler: fresh() };
}

test("readers agree with the model, and replicas with each other", async () => {
  const property = fc.asyncProperty(fc.noShrink(fc.noBias(fc.nat())), async (seed) => {
    const random = new SimRandom(seed);
    const isLocal = random.pick([isLocalId, () => true]);
    const streams = new StreamPartition(await TestPartition.open(CRAMPED, undefined, isLocal));

    await new Run(streams, random).play();

    await assertPartitionInvariants(streams.partition);
    const replica = await TestPartition.open(random.pick([ROOMY, CRAMPED]), undefined, isLocal);
    const flushOneIn = random.pick([1, 5, 1_000]);
    await streams.replayTo(replica, async () =>
      random.oneIn(flushOneIn) ? replica.flush() : undefined,
    );
    expect(await replica.digest()).toBe(await streams.partition.digest());
  });

  await fc.assert(property, { numRuns: 10 });
});
