import type { InvokerOptions } from "#runtime/invoker/index";
import { DEPLOYMENT, FakeNode, type FakeStream } from "./fake-node.ts";
import { END, output } from "./messages.ts";

/** Invocations arrive a millisecond apart, and retry every second. */
export class Outage {
  readonly node: FakeNode;
  readonly ids;
  /** How attempts fail. */
  fail = (stream: FakeStream): void => stream.fail("CONNECT_FAILED");
  /** True if the probes of the node fail too. */
  failsProbes = true;
  #streamCount = 0;
  #reportCount = 0;

  constructor(count: number, maxAttempts = 10, options: Partial<InvokerOptions> = {}) {
    const node = new FakeNode(options);
    this.node = node;
    const retryPolicy = {
      ...node.schema.options.retryPolicy,
      maxAttempts,
      initialIntervalMs: 1000,
    };
    node.schema.options = { ...node.schema.options, retryPolicy };
    this.ids = Array.from({ length: count }, () => {
      const id = node.invoke();
      this.stayDown(1);
      return id;
    });
  }

  /** An outage in which all but a hundred invocations skip their attempts. */
  static large(count: number, maxAttempts = 10): Outage {
    const outage = new Outage(0, maxAttempts);
    outage.ids.push(...Array.from({ length: count }, () => outage.node.invoke()));
    outage.stayDown(1_050);
    return outage;
  }

  /** The streams that were opened since the last call. */
  take(): FakeStream[] {
    const streams = this.node.streams.slice(this.#streamCount);
    this.#streamCount += streams.length;
    return streams;
  }

  /** Fails every attempt for a while, and returns how many were tried. */
  stayDown(durationMs: number): number {
    const { node } = this;
    const before = this.#streamCount;
    for (let passedMs = 0; passedMs < durationMs; passedMs++) {
      for (const stream of this.take()) this.fail(stream);
      for (const { id, token } of node.reports.slice(this.#reportCount)) {
        node.invoker.attemptFailureRecorded(id, token);
      }
      this.#reportCount = node.reports.length;
      if (this.failsProbes && node.nowMs % 1_000 === 500)
        node.invoker.retries.outages.noteDown(DEPLOYMENT);
      node.pass(1);
    }
    return this.#streamCount - before;
  }

  /** A new call succeeds. */
  comeBack(): void {
    this.node.invoke();
    for (const stream of this.take()) answer(stream);
    this.node.pass(0);
  }
}

export function answer(stream: FakeStream): void {
  stream.head();
  stream.send(output("done"), END);
  stream.end();
}
