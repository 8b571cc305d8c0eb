import { crc32 } from "node:zlib";
import { Semaphore } from "#async/semaphore";
import type { ScheduledCall, Scheduler } from "#base/clock";
import { ClusterError } from "#base/cluster-error";
import { decode, encode } from "#base/wire-codec";
import { relayedSnapshotFrameCodec } from "./relay-codec.ts";
import { decodeSnapshotFrame, encodeSnapshotFrame, type SnapshotFrame } from "./snapshot-codec.ts";
import type { IncomingSnapshot, SnapshotHandler, SnapshotTarget } from "./snapshot-transport.ts";

/** Sends one snapshot frame to the target node, and resolves when that node has consumed it. */
export type SendSnapshotFrame = (
  payload: Uint8Array,
  timeoutMs: number | undefined,
) => Promise<unknown>;

const PIECE_BYTES = 256 * 1024;
const IDLE_MS = 30_000;
const NO_BYTES = new Uint8Array(0);

/** Sends a snapshot frame by frame, as calls; resolves when the receiver's handler has finished. */
export async function sendRelayedSnapshot(
  snapshot: number,
  { group, message }: SnapshotTarget,
  {
    chunks,
    call,
  }: { readonly chunks: AsyncIterable<Uint8Array>; readonly call: SendSnapshotFrame },
): Promise<void> {
  const send = (frame: SnapshotFrame, timeoutMs?: number) =>
    call(
      encode(relayedSnapshotFrameCodec, { snapshot, frame: encodeSnapshotFrame(frame) }),
      timeoutMs,
    );
  await send({ kind: "header", group, message }, IDLE_MS);
  let length = 0;
  let checksum = 0;
  try {
    for await (const chunk of chunks) {
      for (let start = 0; start < chunk.length; start += PIECE_BYTES) {
        const bytes = chunk.subarray(start, start + PIECE_BYTES);
        checksum = crc32(bytes, checksum);
        length += bytes.length;
        await send({ kind: "chunk", bytes }, IDLE_MS);
      }
    }
  } catch (error) {
    // Tell the receiver that the transfer has failed. That has no effect if the receiver has
    // already aborted it.
    await send({ kind: "failed", error: error as Error }, IDLE_MS).catch(() => undefined);
    throw error;
  }
  await send({ kind: "end", bytes: length, crc32: checksum });
}

/** Receives relayed snapshots, which arrive as one call per frame. */
export class RelayedSnapshotReceiver {
  readonly #scheduler: Scheduler;
  /**
   * Incoming snapshots by sender. A node sends one at a time, so a new snapshot means that its
   * previous snapshot has failed.
   */
  readonly #inflows = new Map<number, Inflow>();
  readonly #turn = new Semaphore(1);
  handler: SnapshotHandler | undefined;

  constructor(scheduler: Scheduler) {
    this.#scheduler = scheduler;
  }

  /** Handles one frame. The response to the last frame waits until the handler has finished. */
  async take(payload: Uint8Array, fromNode: number): Promise<Uint8Array> {
    const { snapshot, frame } = decode(relayedSnapshotFrameCodec, payload);
    const read = decodeSnapshotFrame(frame);
    const known = this.#inflows.get(fromNode);
    if (read.kind === "header") {
      known?.abort(aborted("The sender has begun anew"));
      const inflow = new Inflow(snapshot, this.#scheduler);
      this.#inflows.set(fromNode, inflow);
      const { group, message } = read;
      inflow.finish(this.#run({ fromNode, group, message, chunks: inflow.chunks() }));
      const forget = (): void => {
        if (this.#inflows.get(fromNode) === inflow) this.#inflows.delete(fromNode);
      };
      inflow.finished.then(forget, forget);
      return NO_BYTES;
    }
    const inflow = known?.snapshot === snapshot ? known : undefined;
    if (inflow === undefined) throw aborted("The receiver has given it up");
    await inflow.push(read);
    if (read.kind === "end") await inflow.finished;
    return NO_BYTES;
  }

  async #run(snapshot: IncomingSnapshot): Promise<void> {
    const { handler } = this;
    if (handler === undefined) throw aborted("This node takes no snapshots yet");
    const release = await this.#turn.acquire();
    try {
      await handler(snapshot);
    } finally {
      release();
    }
  }
}

/** One incoming relayed snapshot. It passes frames to the handler one at a time. */
class Inflow {
  readonly snapshot: number;
  readonly #scheduler: Scheduler;
  #frame: SnapshotFrame | undefined;
  #taken: (() => void) | undefined;
  #wake: (() => void) | undefined;
  #error: Error | undefined;
  /** Settles when the snapshot handler finishes. */
  finished: Promise<void> = Promise.resolve();

  constructor(snapshot: number, scheduler: Scheduler) {
    this.snapshot = snapshot;
    this.#scheduler = scheduler;
  }

  /** Tracks the handler's promise. Frames that arrive after it has settled are refused. */
  finish(work: Promise<void>): void {
    this.finished = work;
    work.then(
      () => this.abort(aborted("The receiver has ended it")),
      (error: Error) => this.abort(error),
    );
  }

  /** Passes a frame to the handler, and resolves when the handler requests the next frame. */
  async push(frame: SnapshotFrame): Promise<void> {
    if (this.#error !== undefined) throw this.#error;
    this.#frame = frame;
    const taken = new Promise<void>((resolve) => {
      this.#taken = resolve;
    });
    this.#wake?.();
    await taken;
    if (this.#error !== undefined && frame.kind === "chunk") throw this.#error;
  }

  /** Fails the transfer with an error. */
  abort(error: Error): void {
    this.#error ??= error;
    this.#taken?.();
    this.#wake?.();
  }

  async *chunks(): AsyncGenerator<Uint8Array> {
    let length = 0;
    let checksum = 0;
    for (;;) {
      const frame = await this.#next();
      if (frame.kind === "failed") throw aborted(frame.error.message);
      if (frame.kind === "end") {
        this.#taken?.();
        if (frame.bytes === length && frame.crc32 === checksum) return;
        throw aborted("What arrived is not what was sent");
      }
      if (frame.kind !== "chunk") throw aborted(`A frame "${frame.kind}" came in between`);
      length += frame.bytes.length;
      checksum = crc32(frame.bytes, checksum);
      yield frame.bytes;
      this.#taken?.();
    }
  }

  async #next(): Promise<SnapshotFrame> {
    let timer: ScheduledCall | undefined;
    if (this.#frame === undefined && this.#error === undefined) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
        timer = this.#scheduler.after(IDLE_MS, () => this.abort(aborted("Nothing came for long")));
      });
    }
    timer?.cancel();
    if (this.#error !== undefined) throw this.#error;
    const frame = this.#frame as SnapshotFrame;
    this.#frame = undefined;
    return frame;
  }
}

function aborted(reason: string): ClusterError {
  return new ClusterError("SNAPSHOT_ABORTED", `A snapshot was not sent whole: ${reason}`);
}
