// Method: two real `SingleStream`s on a link in virtual time, which has a delay, a bandwidth and a
// queue without a limit. The counts repeat exactly. A budget may be lowered, but never raised.

import { Duplex } from "node:stream";
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import { CONNECTION_PREFACE } from "#http2/protocol";
import { SendWindow } from "../../../../cluster/transport/send-window.ts";
import { beginsSingleStream, SingleStream } from "../../../../cluster/transport/single-stream.ts";

const MIB = 2 ** 20;
const MEGABYTE = new Uint8Array(1_000_000);
/** Bandwidths are in bytes per millisecond. */
const MEGABIT = 125;
const GIGABIT = 1_000 * MEGABIT;
/** These are the settings of 0.5.0, and the one that later versions add. */
const OLD_SETTINGS = "f5e700000001000400100000";
const NEW_SETTING = Buffer.from("f5e800000001", "hex");

class Link {
  nowMs = 0;
  /** The receiver reads nothing before this time. */
  pausedUntilMs = 0;
  bytesPerMs: number;
  /** If true, neither end learns that the other has a `SendWindow`. */
  hidesSetting = false;
  readonly #roundTripMs: number;
  readonly #events: { readonly atMs: number; run(): void }[] = [];
  readonly #sockets = [this.#createSocket(1), this.#createSocket(0)] as const;
  readonly #sender: SingleStream;
  #arrivals: number[] = [];
  #inFlight = { bytes: 0, peak: 0 };

  constructor(roundTripMs: number, bytesPerMs: number) {
    [this.#roundTripMs, this.bytesPerMs] = [roundTripMs, bytesPerMs];
    const clock = { nowMs: () => this.nowMs, monotonicMs: () => this.nowMs };
    const events = {
      onHeaders: () => true,
      onMessage: () => void this.#arrivals.push(this.nowMs),
      onEnd: (reason: string) => expect.unreachable(reason),
    };
    const [near, far] = this.#sockets;
    this.#sender = new SingleStream(near, clock, events);
    far.once("data", (first: Buffer) => void new SingleStream(far.pause(), clock, events, first));
  }

  async open(): Promise<this> {
    this.#sender.sendHeaders({ ":method": "POST" });
    await this.#run();
    this.#sender.write([new Uint8Array(1)], () => undefined);
    await this.#run();
    return this;
  }

  /** Resolves with the round trips until a response could be back, and the most MiB in flight. */
  async send(megabytes: number): Promise<{ roundTrips: number; peakMib: number }> {
    const startMs = this.nowMs;
    [this.#arrivals, this.#inFlight.peak] = [[], 0];
    const write = (left: number): void => {
      if (left > 0) this.#sender.write([MEGABYTE], () => write(left - 1));
    };
    write(megabytes);
    await this.#run();
    expect(this.#arrivals).toHaveLength(megabytes);
    const roundTrips = (Math.max(...this.#arrivals) - startMs) / this.#roundTripMs + 0.5;
    return { roundTrips, peakMib: this.#inFlight.peak / MIB };
  }

  async #run(): Promise<void> {
    for (;;) {
      await nextTurn();
      await nextTurn();
      const event = this.#events.sort((a, b) => a.atMs - b.atMs).shift();
      if (event === undefined) return;
      this.nowMs = event.atMs;
      event.run();
    }
  }

  #createSocket(to: 0 | 1): Duplex {
    let freeAtMs = 0;
    const write = (chunk: Buffer, _: unknown, done: () => void): void => {
      const [bytes, flight] = [Buffer.from(chunk), this.#inFlight];
      if (this.hidesSetting && bytes.includes(NEW_SETTING))
        bytes[bytes.indexOf(NEW_SETTING)] = 0xf0;
      freeAtMs = Math.max(freeAtMs, this.nowMs) + bytes.length / this.bytesPerMs;
      flight.bytes += bytes.length;
      flight.peak = Math.max(flight.peak, flight.bytes);
      const atMs = Math.max(freeAtMs + this.#roundTripMs / 2, this.pausedUntilMs);
      const run = () => {
        flight.bytes -= bytes.length;
        this.#sockets[to].push(bytes);
      };
      this.#events.push({ atMs, run });
      done();
    };
    return new Duplex({ read: () => undefined, write });
  }
}

test("8 MB cross a fast, far link in two round trips and then in one, plus their own time", async () => {
  const link = await new Link(100, GIGABIT).open();
  const ownTrips = 8_000_000 / GIGABIT / 100;

  expect((await link.send(8)).roundTrips - ownTrips).toBeLessThan(2);
  expect((await link.send(8)).roundTrips - ownTrips).toBeLessThan(1.01);
});

test.for([
  ["slow", 100, 10 * MEGABIT, 8, 1],
  ["near", 1, GIGABIT, 8, 1],
  // The link carries 3.6 MiB in a round trip and 100 ms.
  ["moderate", 200, 100 * MEGABIT, 20, 3.6],
  ["very fast", 400, 100 * GIGABIT, 24, 16],
] as const)("a %s link has a bound on its bytes in flight", async ([, ms, rate, size, mib]) => {
  const link = await new Link(ms, rate).open();

  expect((await link.send(size)).peakMib).toBeLessThan(mib * 1.01);
});

test("a receiver that reads a backlog at once does not make a slow link seem fast", async () => {
  const link = await new Link(100, 10 * MEGABIT).open();
  link.pausedUntilMs = link.nowMs + 2_000;

  expect((await link.send(8)).peakMib).toBeLessThan(1.01);
});

test.for(["transfer", "rest"])("a link that has slowed is narrow after a %s", async (between) => {
  const link = await new Link(100, GIGABIT).open();
  await link.send(2);
  link.bytesPerMs = 10 * MEGABIT;

  if (between === "transfer") await link.send(1);
  else link.nowMs += 6_000;

  expect((await link.send(4)).peakMib).toBeLessThan(1.01);
});

test("a sender of 0.5.0 is recognized, and gets no more credit than before", async () => {
  const frame = Buffer.from(`00000c040000000000${OLD_SETTINGS}`, "hex");
  const link = new Link(100, GIGABIT);
  link.hidesSetting = true;
  await link.open();

  expect(beginsSingleStream(Buffer.concat([Buffer.from(CONNECTION_PREFACE), frame]))).toBe(true);
  expect((await link.send(4)).peakMib).toBeLessThan(1.01);
});

test("a pause before the first acknowledgement does not widen the window", () => {
  let nowMs = 0;
  const window = new SendWindow({ monotonicMs: () => nowMs });
  const { freeBytes } = window;
  for (let i = 0; i < 4; i++) window.noteSent(freeBytes / 4);

  nowMs = 300;
  for (let i = 0; i < 4; i++) window.acknowledge();

  expect(window.freeBytes).toBe(freeBytes);
});

test("the first byte gets a probe, and so does every 256 KiB after it", () => {
  const window = new SendWindow({ monotonicMs: () => 0 });
  window.acknowledge();

  expect([1, MIB / 4 - 1, 1].map((bytes) => window.noteSent(bytes))).toEqual([true, false, true]);
  expect(window.freeBytes).toBe(0.75 * MIB - 1);
});

/** `probe` sends two probes that are 1 MiB apart, and returns the window in MiB afterwards. */
function windowAt(roundTripMs: number) {
  const time = { nowMs: 9_000 };
  const window = new SendWindow({ monotonicMs: () => time.nowMs });
  const probe = (transferMs: number): number => {
    for (let i = 0; i < 2; i++) window.noteSent(MIB);
    for (const ms of [roundTripMs, transferMs]) {
      time.nowMs += ms;
      window.acknowledge();
    }
    return window.freeBytes / MIB;
  };
  probe(0);
  return { time, probe };
}

test.each([
  [40, 16, 5],
  [156, 32, 8],
  [2, 0, 4],
  [40, 1, 16],
  [40, 128, 1],
])("a round trip of %i ms and %i ms for a MiB give a window of %i MiB", (tripMs, ms, mib) => {
  expect(windowAt(tripMs).probe(ms)).toBe(mib);
});

test.each([
  [0, 140, 5],
  [0, 141, 1],
  [5_000, 140, 5],
  [5_001, 140, 1],
])("%i ms after a window of 5 MiB was confirmed, a delay of %i ms leaves %i", (restMs, ms, mib) => {
  const { time, probe } = windowAt(40);
  probe(16);
  probe(16);

  time.nowMs += restMs;

  expect(probe(ms)).toBe(mib);
});
