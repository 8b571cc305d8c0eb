// Order and completeness of an outbox, whatever the receivers do, and what it keeps in memory.
import { expect, test } from "vitest";
import type { Scheduler } from "#base/clock";
import {
  type InvocationId,
  type InvocationRequest,
  invocationIdFromBytes,
} from "#core/model/index";
import { type DeliveredMessage, receiverIdOf } from "#core/state-machine/index";
import { request } from "#fixtures/partition-commands";
import { OutboxMemory } from "#runtime/partition/leadership/outbox-queue";
import {
  type DeliveryAcceptance,
  type DeliveryCallbacks,
  OutboxShuffle,
} from "#runtime/partition/leadership/outbox-shuffle";
import { SimRandom } from "../../../simulation/sim-random.ts";

const MIB = 1024 * 1024;
const SEEDS = Number(process.env["OUTBOX_RUNS"] ?? 15);

interface Sent {
  readonly to: number;
  readonly sequences: readonly number[];
  readonly outcome: DeliveryCallbacks;
}

/** An invocation of one of the receiving partitions. */
function idOf(partitionId: number): InvocationId {
  return invocationIdFromBytes(new Uint8Array(24).fill(partitionId));
}

const ids = Array.from({ length: 4 }, (_, partitionId) => idOf(partitionId));

function kill(sequence: number, to = 1): DeliveredMessage {
  return { sequence, message: { kind: "kill", targetId: ids[to] as InvocationId } };
}

function invoke(sequence: number, to: number, fields: Partial<InvocationRequest>) {
  const message = { kind: "invoke", request: request(idOf(to), fields), sink: undefined } as const;
  return { sequence, message };
}

function messages(from: number, to: number): DeliveredMessage[] {
  return Array.from({ length: to - from + 1 }, (_, i) => kill(from + i));
}

/** A shuffle whose receivers are played by hand, and whose timers are run by hand. */
class Lab {
  readonly sent: Sent[] = [];
  readonly delays: number[] = [];
  readonly truncated: number[] = [];
  readonly memory: OutboxMemory;
  /** Everything that was sent to anybody and not forgotten. */
  readonly table: DeliveredMessage[];
  /** Rows that were read from the table. */
  readCount = 0;
  /** How messages are taken, by receiver; `ordered` where nothing is said. */
  readonly handovers = new Map<number, DeliveryAcceptance>();
  /** Receivers that apply everything at once. */
  readonly quick = new Set<number>();
  readonly shuffle: OutboxShuffle;
  readonly #timers: { run: () => void; isCancelled: boolean }[] = [];

  constructor(stored: readonly DeliveredMessage[] = [], memoryBytes = 16 * MIB) {
    this.table = [...stored];
    this.memory = new OutboxMemory({ bytesMax: memoryBytes });
    const scheduler: Scheduler = {
      after: (delayMs, run) => {
        const timer = { run, isCancelled: false };
        this.#timers.push(timer);
        this.delays.push(delayMs);
        return {
          cancel: () => {
            timer.isCancelled = true;
          },
        };
      },
    };
    const lab = this;
    this.shuffle = new OutboxShuffle({
      scheduler,
      memory: this.memory,
      partitionOf: (id) => ids.indexOf(id),
      flush: async () => undefined,
      async *stored(from) {
        const { table } = lab;
        const first = table.findIndex(({ sequence }) => sequence >= from);
        for (let at = first; at >= 0 && at < table.length; at++) {
          lab.readCount++;
          yield table[at] as DeliveredMessage;
        }
      },
      deliver: (to, items, outcome) => this.#deliver(to, items, outcome),
      onSent: () => undefined,
      onError: (error) => expect.unreachable(String(error)),
      truncate: (upTo) => this.truncated.push(upTo) > 0,
    });
  }

  /** Takes up what is in the table. */
  async start(outboxTruncatedTo = 0): Promise<void> {
    const outboxSequence = this.table.at(-1)?.sequence ?? outboxTruncatedTo;
    this.shuffle.start({ outboxTruncatedTo, outboxSequence }, Promise.resolve());
    await this.settled();
  }

  /** Sends messages as records do that are applied now. */
  send(items: readonly DeliveredMessage[]): void {
    for (const { sequence, message } of items) {
      this.table.push({ sequence, message });
      this.shuffle.add(sequence, message);
    }
    this.shuffle.flush();
  }

  /** Lets the table be read. */
  async settled(): Promise<void> {
    for (let before = -1; before !== this.readCount;) {
      before = this.readCount;
      await new Promise((resolve) => setImmediate(resolve));
    }
  }

  runTimers(): void {
    for (const timer of this.#timers.splice(0)) if (!timer.isCancelled) timer.run();
  }

  /** Numbers of all messages that a receiver was sent. */
  sequencesTo(receiver: number): number[] {
    return this.sent.filter(({ to }) => to === receiver).flatMap(({ sequences }) => sequences);
  }

  #deliver(
    to: number,
    items: readonly DeliveredMessage[],
    outcome: DeliveryCallbacks,
  ): DeliveryAcceptance {
    const handover = this.handovers.get(to) ?? "ordered";
    if (handover === "refused") return handover;
    this.sent.push({ to, sequences: items.map(({ sequence }) => sequence), outcome });
    if (this.quick.has(to)) outcome.onApplied();
    return handover;
  }
}

test("batches follow each other at once where they share a log", async () => {
  const lab = new Lab(messages(1, 150));
  await lab.start();
  expect(lab.sent.map(({ sequences }) => sequences.length)).toEqual([64, 64, 22]);
});

test("one batch is on its way at a time where they do not", async () => {
  const lab = new Lab(messages(1, 150));
  lab.handovers.set(1, "alone");
  await lab.start();
  const firsts = () => lab.sent.map(({ sequences }) => sequences[0]);
  expect(firsts()).toEqual([1]);
  lab.sent[0]?.outcome.onApplied();
  expect(firsts()).toEqual([1, 65]);
  lab.sent[1]?.outcome.onApplied();
  lab.sent[2]?.outcome.onApplied();
  expect(firsts()).toEqual([1, 65, 129]);
});

test("what was lost comes again before everything behind it", async () => {
  const lab = new Lab(messages(1, 100));
  await lab.start();
  lab.sent[0]?.outcome.onLost();
  lab.sent[1]?.outcome.onLost();
  lab.send([kill(101)]);
  expect(lab.sent).toHaveLength(2);
  lab.runTimers();
  expect(lab.sent.slice(2).flatMap(({ sequences }) => sequences)).toEqual(
    Array.from({ length: 101 }, (_, i) => i + 1),
  );
});

test("what was lost comes again before what was not sent yet", async () => {
  const lab = new Lab(messages(1, 100));
  lab.handovers.set(1, "alone");
  await lab.start();
  lab.sent[0]?.outcome.onLost();
  lab.runTimers();
  expect(lab.sent[1]?.sequences).toEqual(lab.sent[0]?.sequences);
});

test("late outcomes of what was sent again do not count", async () => {
  const lab = new Lab(messages(1, 10));
  lab.handovers.set(1, "alone");
  await lab.start();
  lab.sent[0]?.outcome.onLost();
  lab.sent[0]?.outcome.onApplied();
  lab.runTimers();
  expect(lab.sent[1]?.sequences).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9, 10]);
  lab.sent[0]?.outcome.onLost();
  lab.runTimers();
  expect(lab.sent).toHaveLength(2);
});

test("a receiver without a leader is asked less often, and at once when it has one", async () => {
  const lab = new Lab(messages(1, 3));
  lab.handovers.set(1, "refused");
  await lab.start();
  for (let i = 0; i < 6; i++) lab.runTimers();
  expect(lab.delays).toEqual([20, 40, 80, 160, 320, 500, 500]);
  lab.handovers.delete(1);
  lab.shuffle.retryNow(1);
  lab.sent[0]?.outcome.onApplied();
  await lab.settled();
  lab.runTimers();
  expect(lab.sent.map(({ sequences }) => sequences)).toEqual([[], [1, 2, 3]]);
});

test("a receiver that stays away costs no memory, no reads and only empty probes", async () => {
  const lab = new Lab();
  await lab.start();
  const payload = new Uint8Array(100_000);
  for (let i = 1; i <= 10; i++) {
    lab.send([invoke(i, 1, { payload })]);
    lab.sent.at(-1)?.outcome.onLost();
    lab.runTimers();
  }
  lab.sent.splice(0, lab.sent.length - 1);
  for (let i = 11; i <= 100; i++) {
    lab.send([invoke(i, 1, { payload })]);
    lab.sent.at(-1)?.outcome.onLost();
    lab.runTimers();
    await lab.settled();
  }
  expect([lab.memory.heldBytes, lab.readCount, lab.sequencesTo(1)]).toEqual([0, 0, []]);
  expect([lab.sent.length, lab.shuffle.waitingCount, lab.truncated]).toEqual([91, 100, []]);
  lab.quick.add(1);
  lab.sent.at(-1)?.outcome.onApplied();
  await lab.settled();
  expect(lab.sequencesTo(1)).toEqual(lab.table.map(({ sequence }) => sequence));
});

test("large messages for several receivers share one budget, and small ones pass", async () => {
  const lab = new Lab([], 16 * MIB);
  await lab.start();
  const payload = new Uint8Array(20 * MIB);
  lab.send([0, 1, 2, 0, 1, 2].map((to, i) => invoke(i + 1, to, { payload })));
  lab.quick.add(3);
  lab.send([kill(7, 3)]);
  expect(lab.sequencesTo(3)).toEqual([7]);
  // No receiver answers until the test lets it, as if it were frozen.
  for (let next = 0; next < 7; next++) {
    lab.runTimers();
    await lab.settled();
    expect(lab.memory.heldBytes).toBeLessThan(21 * MIB);
    if (lab.sent[next]?.to !== 3) lab.sent[next]?.outcome.onApplied();
  }
  expect([0, 1, 2].map((to) => lab.sequencesTo(to).join())).toEqual(["1,4", "2,5", "3,6"]);
  expect(lab.memory.heldBytes).toBe(0);
});

test("a message that waits for the memory of another leader is sent when that is free", async () => {
  const lab = new Lab([], MIB);
  await lab.start();
  lab.memory.hold(2 * MIB);
  lab.send([invoke(1, 1, { payload: new Uint8Array(MIB) })]);
  lab.runTimers();
  await lab.settled();
  expect([lab.sent.length, lab.readCount]).toEqual([0, 0]);
  lab.memory.release(2 * MIB);
  lab.runTimers();
  await lab.settled();
  expect(lab.sequencesTo(1)).toEqual([1]);
});

test("headers count like payloads, in memory and in a batch", async () => {
  const lab = new Lab();
  await lab.start();
  const headers = [["large", "x".repeat(MIB)] as const];
  lab.send(Array.from({ length: 100 }, (_, i) => invoke(i + 1, 1, { headers })));
  expect(lab.sent.map(({ sequences }) => sequences)).toEqual([[1], [2], [3]]);
});

test("what all receivers have applied is forgotten, up to the first that is missing", async () => {
  const lab = new Lab(messages(1, 100));
  lab.handovers.set(1, "alone");
  await lab.start();
  lab.runTimers();
  expect(lab.truncated).toEqual([]);
  lab.sent[0]?.outcome.onApplied();
  lab.runTimers();
  expect(lab.truncated).toEqual([64]);
  lab.sent[1]?.outcome.onApplied();
  lab.runTimers();
  expect(lab.truncated).toEqual([64, 100]);
});

test("a busy outbox is truncated without delay, so that a flush finds few messages", async () => {
  const lab = new Lab();
  lab.quick.add(1);
  await lab.start();
  for (const message of messages(1, 50)) lab.send([message]);
  expect(lab.truncated).toEqual([16, 32, 48]);
});

test("what arrived is forgotten across a gap in the numbers", async () => {
  const later = 2 ** 50;
  const lab = new Lab([...messages(1, 5), ...messages(later + 1, later + 3)]);
  lab.quick.add(1);
  await lab.start();
  lab.send([kill(later + 4)]);
  lab.runTimers();
  expect(lab.sequencesTo(1)).toHaveLength(9);
  expect(lab.truncated.at(-1)).toBe(later + 4);
});

test("a receiver that takes nothing has a few messages in memory, and gets all in the end", async () => {
  const lab = new Lab();
  lab.handovers.set(1, "refused");
  lab.quick.add(1).add(2);
  await lab.start();
  const payload = new Uint8Array(100_000);
  for (let i = 1; i <= 1_000; i++) lab.send([invoke(2 * i, 1, { payload }), kill(2 * i + 1, 2)]);
  expect(lab.memory.heldBytes).toBeLessThan(5 * MIB);
  expect(lab.shuffle.waitingCount).toBe(1_000);
  expect(lab.sequencesTo(2)).toEqual(Array.from({ length: 1_000 }, (_, i) => 2 * i + 3));

  lab.handovers.delete(1);
  lab.runTimers();
  await lab.settled();
  expect(lab.sequencesTo(1)).toEqual(Array.from({ length: 1_000 }, (_, i) => 2 * i + 2));
  expect([lab.memory.heldBytes, lab.shuffle.waitingCount]).toEqual([0, 0]);
  lab.runTimers();
  expect(lab.truncated.at(-1)).toBe(2_001);
});

test("a new leader takes up more than fits into memory, beside a receiver that stands still", async () => {
  const count = 30_000;
  const lab = new Lab(Array.from({ length: count }, (_, i) => kill(i + 1, 1 + (i % 3))));
  lab.handovers.set(1, "refused");
  lab.quick.add(1).add(2).add(3);
  await lab.start();
  expect(lab.sequencesTo(2)).toHaveLength(count / 3);
  expect(lab.sequencesTo(3)).toHaveLength(count / 3);
  expect(lab.shuffle.waitingCount).toBe(count / 3);
  expect(lab.readCount).toBe(count);
  lab.send(Array.from({ length: 300 }, (_, i) => kill(count + i + 1, 1 + (i % 3))));
  lab.handovers.delete(1);
  lab.shuffle.retryNow(1);
  await lab.settled();
  const all = lab.sequencesTo(1);
  expect(all).toHaveLength(count / 3 + 100);
  expect(all).toEqual(all.toSorted((a, b) => a - b));
  // Everything once for all, and once more for the one that could not take it then.
  expect(lab.readCount).toBeLessThan(3 * count);
});

test("while memory is short, receivers that stand still give theirs back", async () => {
  const lab = new Lab([], MIB);
  lab.handovers.set(1, "refused").set(2, "refused");
  lab.quick.add(3);
  await lab.start();
  lab.send(Array.from({ length: 6_000 }, (_, i) => kill(i + 1, 1 + (i % 2))));
  lab.runTimers();
  expect(lab.memory.heldBytes).toBeLessThan(MIB / 2);
  lab.readCount = 0;
  for (let i = 1; i <= 1_000; i++) lab.send([kill(6_000 + i, 3)]);
  expect(lab.sequencesTo(3)).toHaveLength(1_000);
  expect(lab.readCount).toBe(0);
});

/** A receiver that drops what it has seen, and loses at times what is on its way. */
class Receiver {
  readonly applied: number[] = [];
  #taken = 0;

  /** Applies or loses the first batch that is on its way; everything behind a lost one is lost. */
  step(lab: Lab, to: number, isLost: boolean): void {
    const open = lab.sent.filter((sent) => sent.to === to).slice(this.#taken);
    this.#taken += isLost ? open.length : Math.min(1, open.length);
    for (const { outcome } of isLost ? open : []) outcome.onLost();
    if (isLost || open[0] === undefined) return;
    for (const sequence of open[0].sequences) {
      if (sequence > (this.applied.at(-1) ?? 0)) this.applied.push(sequence);
    }
    open[0].outcome.onApplied();
  }
}

test("each receiver gets all messages in order, whatever is lost, refused and read", async () => {
  const large = [new Uint8Array(100_000), new Uint8Array(5 * MIB)];
  for (let seed = 1; seed <= SEEDS; seed++) {
    const random = new SimRandom(seed);
    const pick = <T>(...values: readonly T[]) => random.pick(values);
    let last = 0;
    const some = (count: number) =>
      Array.from({ length: count }, () => {
        const to = pick(1, 1, 2, 3);
        return random.oneIn(300)
          ? invoke(++last, to, { payload: pick(...large) })
          : kill(++last, to);
      });
    const lab = new Lab(some(pick(0, 500, 9_000)), pick(1, 100_000, 16 * MIB));
    const receivers = new Map([1, 2, 3].map((to) => [to, new Receiver()]));
    void lab.start();
    for (let turn = 0; turn < 60; turn++) {
      lab.send(some(pick(0, 1, 70, 400)));
      lab.handovers.set(pick(1, 2, 3), pick<DeliveryAcceptance>("ordered", "alone", "refused"));
      for (const [to, receiver] of receivers) receiver.step(lab, to, random.oneIn(10));
      if (random.oneIn(3)) lab.runTimers();
      if (random.oneIn(3)) await new Promise((resolve) => setImmediate(resolve));
    }
    lab.handovers.clear();
    while (lab.shuffle.waitingCount + lab.shuffle.inFlightCount > 0) {
      for (const [to, receiver] of receivers) receiver.step(lab, to, false);
      lab.runTimers();
      await new Promise((resolve) => setImmediate(resolve));
    }
    for (const [to, { applied }] of receivers) {
      const wanted = lab.table.filter(({ message }) => receiverIdOf(message) === ids[to]);
      expect(applied, `seed ${seed}, receiver ${to}`).toEqual(
        wanted.map(({ sequence }) => sequence),
      );
    }
    lab.runTimers();
    expect(lab.truncated.at(-1), `seed ${seed}`).toBe(last);
    expect(lab.memory.heldBytes).toBe(0);
  }
});

test("what is sent while the table is read follows what was there", async () => {
  const lab = new Lab(messages(1, 5_000));
  lab.handovers.set(1, "alone");
  lab.shuffle.start({ outboxTruncatedTo: 0, outboxSequence: 5_000 }, Promise.resolve());
  lab.send(messages(5_001, 5_010));
  for (let next = 0; ; next++) {
    await lab.settled();
    const batch = lab.sent[next];
    if (batch === undefined) break;
    lab.send([kill(5_011 + next)]);
    batch.outcome.onApplied();
    if (next > 200) lab.handovers.set(1, "ordered");
    if (next > 300) break;
  }
  const all = lab.sequencesTo(1);
  expect(all).toEqual(Array.from({ length: all.length }, (_, i) => i + 1));
  expect(all.length).toBeGreaterThan(5_000);
});

test("a shuffle that ends returns its memory", async () => {
  const lab = new Lab(messages(1, 500));
  lab.handovers.set(1, "refused");
  await lab.start();
  expect(lab.memory.heldBytes).toBeGreaterThan(0);
  lab.shuffle.close();
  expect(lab.memory.heldBytes).toBe(0);
});

test.each([
  ["ordered", true, [1, 2]],
  ["alone", false, [1]],
  ["refused", false, []],
] as const)(
  "behind a delivery that is %s, an unsent message has lost its wake-up: %s",
  async (handover, isLost, sent) => {
    const lab = new Lab(messages(1, 1));
    lab.handovers.set(1, handover);
    await lab.start();

    lab.shuffle.add(2, kill(2).message);
    expect(lab.shuffle.hasLostWakeUp).toBe(isLost);
    lab.shuffle.wake();

    expect([lab.shuffle.hasLostWakeUp, lab.sequencesTo(1)]).toEqual([false, sent]);
  },
);

test("a message that waits for memory has lost no wake-up, and a wake reads it", async () => {
  const lab = new Lab([], MIB);
  await lab.start();
  lab.memory.hold(2 * MIB);
  lab.send([invoke(1, 1, { payload: new Uint8Array(MIB / 2) })]);
  expect([lab.shuffle.hasLostWakeUp, lab.sequencesTo(1)]).toEqual([false, []]);

  lab.memory.release(2 * MIB);
  lab.shuffle.wake();
  await lab.settled();

  expect(lab.sequencesTo(1)).toEqual([1]);
});
