/** Calls and sends, over HTTP/1.1 and HTTP/2, a quarter each: in a closed or an open loop. */
import { performance } from "node:perf_hooks";
import { setTimeout as sleep } from "node:timers/promises";
import { LoadConnection, serialize } from "./http-client.ts";
import type { MixedJob, MixedResult } from "./jobs.ts";
import { encodeHead, LightHttp2Client, type OnStatus } from "./light-http2-client.ts";

/** What an open loop can have under way at each ingress. */
const OPEN_LOOP = { http1Connections: 1_000, http2Connections: 200, streams: 200 };
const CLOSED_HTTP2_CONNECTIONS = 4;
const HEALTH = Buffer.from("GET /restate/health HTTP/1.1\r\nhost: bench\r\n\r\n");
/** An open loop sends its due requests this often. Each wake-up takes CPU from the nodes. */
const TICK_MS = 10;
const DRAIN_TIMEOUT_MS = 60_000;
/** Latencies are counted by the millisecond, up to this one. */
const LATENCY_MS_MAX = 120_000;

/** Carries one request at a time: a connection of HTTP/1.1, or a stream of HTTP/2. */
type Carrier = (isSend: boolean, onStatus: OnStatus) => void;

/**
 * The free carriers of one ingress and protocol. Like the pool of a proxy, it fills one connection
 * of HTTP/2 before it uses the next, so that the requests of one tick share a write.
 */
class CarrierPool {
  /** One stack for each connection of HTTP/2, or one for all connections of HTTP/1.1. */
  readonly stacks: readonly Carrier[][];

  constructor(stacks: readonly Carrier[][]) {
    this.stacks = stacks;
  }

  findFree(): Carrier[] | undefined {
    return this.stacks.find((stack) => stack.length > 0);
  }
}

class Latencies {
  count = 0;
  readonly #byMs = new Int32Array(LATENCY_MS_MAX + 1);

  add(latencyMs: number): void {
    const bucket = Math.min(Math.ceil(latencyMs), LATENCY_MS_MAX);
    this.#byMs[bucket] = (this.#byMs[bucket] as number) + 1;
    this.count++;
  }

  summary(): MixedResult["accepted"] {
    return { count: this.count, p50Ms: this.#at(0.5), p99Ms: this.#at(0.99) };
  }

  #at(part: number): number {
    let left = this.count * part;
    return this.#byMs.findIndex((count) => {
      left -= count;
      return left <= 0;
    });
  }
}

export class MixedLoad {
  readonly #job: MixedJob;
  readonly #connections: { close(): void }[] = [];
  readonly #pools: CarrierPool[] = [];
  readonly #accepted = new Latencies();
  readonly #refused = new Latencies();
  #refusedWithoutAdvice = 0;
  #unsent = 0;
  #errors = 0;
  #firstError: string | undefined;
  #underWay = 0;
  #isOver = false;

  constructor(job: MixedJob) {
    this.#job = job;
  }

  async connect(): Promise<void> {
    await Promise.all(this.#job.ports.map((port) => this.#connect(port)));
  }

  async execute(): Promise<MixedResult> {
    const { pace, durationMs } = this.#job;
    if ("perSecond" in pace) await this.#offer(pace.perSecond);
    else {
      for (const { stacks } of this.#pools)
        stacks.flat().forEach((carrier, i) => void this.#loop(carrier, i));
      await sleep(durationMs);
    }
    this.#isOver = true;
    const giveUpAtMs = performance.now() + DRAIN_TIMEOUT_MS;
    while (this.#underWay > 0 && performance.now() < giveUpAtMs) await sleep(TICK_MS);
    if (this.#underWay > 0) this.#fail(`${this.#underWay} requests were never answered`);
    for (const connection of this.#connections) connection.close();
    return {
      accepted: this.#accepted.summary(),
      refused: this.#refused.summary(),
      refusedWithoutAdvice: this.#refusedWithoutAdvice,
      unsent: this.#unsent,
      errors: this.#errors,
      firstError: this.#firstError,
    };
  }

  async #connect(port: number): Promise<void> {
    const { path, pace, ports } = this.#job;
    const each = "clients" in pace ? Math.ceil(pace.clients / ports.length / 2) : undefined;
    const onFailure = (error: Error) => this.#fail(error.message);
    const requests = [serialize(path, "null"), serialize(`${path}/send`, "null")] as const;
    const http1: Carrier[] = [];
    while (http1.length < (each ?? OPEN_LOOP.http1Connections)) {
      const connection = await LoadConnection.open(port, onFailure);
      this.#connections.push(connection);
      const carrier: Carrier = (isSend, onStatus) =>
        connection.send(requests[isSend ? 1 : 0], (status, _body, head) =>
          onStatus(status, head.includes("\r\nretry-after:")),
        );
      http1.push(carrier);
      // Servers close connections that say nothing, and bound their number.
      await new Promise((resolve) => connection.send(HEALTH, resolve));
    }
    const heads = [encodeHead(path), encodeHead(`${path}/send`)] as const;
    const http2: Carrier[][] = [];
    const count = each === undefined ? OPEN_LOOP.http2Connections : CLOSED_HTTP2_CONNECTIONS;
    for (let opened = 0; opened < count; opened++) {
      const connection = await LightHttp2Client.open(port, onFailure);
      this.#connections.push(connection);
      const carrier: Carrier = (isSend, onStatus) =>
        connection.send(heads[isSend ? 1 : 0], onStatus);
      const streams = each === undefined ? OPEN_LOOP.streams : Math.ceil(each / count);
      http2.push(new Array<Carrier>(streams).fill(carrier));
    }
    this.#pools.push(new CarrierPool([http1]), new CarrierPool(http2));
  }

  /** Makes calls and sends in turns, each when the one before is answered. */
  #loop(carrier: Carrier, turn: number): void {
    if (this.#isOver) return;
    this.#send(carrier, turn % 2 === 0, () => this.#loop(carrier, turn + 1));
  }

  /** Sends requests when they are due, whatever has become of the earlier ones. */
  async #offer(perSecond: number): Promise<void> {
    const { durationMs } = this.#job;
    const pools = this.#pools;
    const startMs = performance.now();
    let offered = 0;
    for (let passedMs = 0; passedMs < durationMs; passedMs = performance.now() - startMs) {
      for (; offered < (passedMs * perSecond) / 1_000; offered++) {
        const at = offered % pools.length;
        // Without a free connection of HTTP/1.1, the request takes a stream to the same ingress.
        const free = pools[at]?.findFree() ?? pools[at | 1]?.findFree();
        const isSend = Math.floor(offered / pools.length) % 2 === 0;
        const carrier = free?.pop();
        if (carrier === undefined) this.#unsent++;
        else this.#send(carrier, isSend, () => free?.push(carrier));
      }
      await sleep(TICK_MS);
    }
  }

  #send(carrier: Carrier, isSend: boolean, onAnswered: () => void): void {
    const startMs = performance.now();
    this.#underWay++;
    carrier(isSend, (status, hasRetryAfter) => {
      this.#underWay--;
      const latencyMs = performance.now() - startMs;
      if (status === 200 || status === 202) this.#accepted.add(latencyMs);
      else if (status === 429) {
        this.#refused.add(latencyMs);
        if (!hasRetryAfter) this.#refusedWithoutAdvice++;
      } else this.#fail(`HTTP ${status}`);
      onAnswered();
    });
  }

  #fail(message: string): void {
    this.#errors++;
    this.#firstError ??= message;
  }
}
