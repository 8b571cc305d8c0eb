import type { JournalEntry } from "#core/model/index";
import { encodeFrames } from "#core/service-protocol/index";
import type { LongJournal } from "../invoker-contract.ts";
import type { RequestStream, SendGuard } from "../transport/transport.ts";
import { WRITE_HIGH_WATER_BYTES } from "../transport/transport-options.ts";
import type { AttemptStreamDependencies, AttemptStreamOptions } from "./attempt-stream-options.ts";
import type { BudgetShare } from "./shared-budget.ts";

/**
 * A stream's unsent bytes count against the memory budget only from this size on. Less is no more
 * than the attempt's own objects take.
 */
const COUNTED_BYTES_MIN = 4 * 1024;
/**
 * The most unsent bytes of a stream. It leaves room in the transport's buffer for one more message
 * of the largest size.
 */
const UNSENT_BYTES_MAX = 64 * 1024 * 1024;
/** A notification up to this size is sent even while the node is short of memory. */
const SMALL_BYTES_MAX = 16 * 1024;

type RequestWriterOptions = Pick<AttemptStreamOptions, "mode" | "deploymentId">;

/** A long journal that is about to be replayed. */
export interface LongReplay {
  readonly journal: LongJournal;
  /** The memory for the replay, which the writer frees. */
  readonly share: BudgetShare | undefined;
  readonly whenSendable: SendGuard;
  /** Called for each piece before it is written. */
  onPiece(entries: readonly JournalEntry[]): void;
}

/** Receives the progress of a long replay. */
export interface ReplayListener {
  /** Called after each piece is written, and once more when the replay is complete. */
  onReplayProgress(): void;
  onReplayFailed(error: unknown): void;
}

/** The state of a long replay that is being written. */
interface RunningReplay {
  /** Messages that follow the last piece. */
  readonly queued: Uint8Array[];
  queuedBytes: number;
  onDrain: (() => void) | undefined;
}

/**
 * Writes the request of one attempt, and counts the bytes that its transport has not sent.
 *
 * A long journal is written in pieces, each when the transport has taken the one before. Later
 * messages, and the end of the request, follow the last piece.
 */
export class RequestWriter {
  readonly #request: RequestStream;
  readonly #options: RequestWriterOptions;
  readonly #environment: AttemptStreamDependencies;
  #replay: RunningReplay | undefined;
  #longShare: BudgetShare | undefined;
  #unsentShare: BudgetShare | undefined;
  #isEnded = false;

  constructor(
    request: RequestStream,
    options: RequestWriterOptions,
    environment: AttemptStreamDependencies,
  ) {
    this.#request = request;
    this.#options = options;
    this.#environment = environment;
  }

  /** True while a part of the journal is unwritten, so that the handler cannot have started. */
  get isReplaying(): boolean {
    return this.#replay !== undefined;
  }

  /** Returns whether a notification fits into memory until the deployment reads it. */
  fits({ length }: Uint8Array): boolean {
    const unsentBytes = (this.#unsentShare?.bytes ?? 0) + (this.#replay?.queuedBytes ?? 0);
    if (unsentBytes > UNSENT_BYTES_MAX) return false;
    const { replays } = this.#environment;
    return length <= SMALL_BYTES_MAX || !replays.isCongested(this.#options.deploymentId);
  }

  write(buffers: readonly Uint8Array[]): void {
    const replay = this.#replay;
    if (replay === undefined) this.#send(buffers);
    else {
      replay.queued.push(...buffers);
      replay.queuedBytes += bytesOf(buffers);
    }
    this.recount();
  }

  /** Writes the Start message, and then the journal. */
  replay(start: readonly Uint8Array[], long: LongReplay, listener: ReplayListener): void {
    const replay: RunningReplay = { queued: [], queuedBytes: 0, onDrain: undefined };
    this.#replay = replay;
    this.#longShare = long.share;
    this.#send(start);
    this.#sendPieces(replay, long, listener).catch((error: unknown) => {
      if (this.#replay === replay) listener.onReplayFailed(error);
    });
  }

  async #sendPieces(replay: RunningReplay, long: LongReplay, listener: ReplayListener) {
    let leftCount = long.journal.length;
    for await (const entries of long.journal.pieces()) {
      for (let held = long.whenSendable(); held; held = long.whenSendable()) await held;
      if (this.#replay !== replay) return;
      long.onPiece(entries);
      const isFlowing = this.#send(encodeFrames(entries));
      leftCount -= entries.length;
      if (leftCount === 0) break;
      listener.onReplayProgress();
      if (isFlowing) continue;
      await new Promise<void>((resolve) => {
        replay.onDrain = resolve;
      });
    }
    if (this.#replay !== replay) return;
    this.#replay = undefined;
    if (replay.queued.length > 0) this.#send(replay.queued);
    if (this.#isEnded) this.#request.end();
    this.recount();
    listener.onReplayProgress();
  }

  end(): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    if (this.#replay === undefined) this.#request.end();
  }

  onDrain(): void {
    this.#replay?.onDrain?.();
    this.recount();
  }

  /** Updates the memory that this stream holds. */
  recount(): void {
    const bytes = this.#replay?.queuedBytes ?? this.#request.bufferedBytes;
    if (bytes < COUNTED_BYTES_MIN && (this.#unsentShare ?? this.#longShare) === undefined) return;
    if (this.#replay !== undefined) this.#countUnsent(bytes);
    // The end of a long journal stays in its own budget, as does a whole Lambda request.
    else if (this.#longShare === undefined || bytes <= WRITE_HIGH_WATER_BYTES) {
      this.#freeLongShare();
      this.#countUnsent(bytes);
    }
    const { replays } = this.#environment;
    if ((this.#unsentShare ?? this.#longShare) === undefined) replays.unwatch(this);
    else replays.watch(this);
  }

  /** Drops the rest of a replay, and frees the stream's memory. The attempt is over. */
  stop(): void {
    const replay = this.#replay;
    this.#replay = undefined;
    replay?.onDrain?.();
    if (replay !== undefined && this.#isEnded) this.#request.end();
    if ((this.#unsentShare ?? this.#longShare) === undefined) return;
    this.#freeLongShare();
    this.#countUnsent(0);
    this.#environment.replays.unwatch(this);
  }

  #freeLongShare(): void {
    this.#longShare?.free();
    this.#longShare = undefined;
  }

  #countUnsent(bytes: number): void {
    const counted = bytes < COUNTED_BYTES_MIN ? 0 : bytes;
    if (counted === 0 && this.#unsentShare === undefined) return;
    this.#unsentShare = this.#environment.replays.countUnsent(
      this.#options.deploymentId,
      this.#unsentShare,
      counted,
    );
  }

  #send(buffers: readonly Uint8Array[]): boolean {
    this.#environment.observer.onBytesSent?.(bytesOf(buffers), this.#options.mode);
    const [only] = buffers;
    return this.#request.write(buffers.length === 1 && only !== undefined ? only : buffers);
  }
}

function bytesOf(buffers: readonly Uint8Array[]): number {
  let bytes = 0;
  for (const { length } of buffers) bytes += length;
  return bytes;
}
