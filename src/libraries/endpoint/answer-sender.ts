import { ByteGatherer } from "#base/byte-gatherer";
import { type PartHead, REQUEST_BYTES_MAX } from "#runtime/invoker/index";
import type { DialInStream } from "./offered-streams.ts";
import type { OpenPiece } from "./piece-opener.ts";

/** Added to the length of each part for what frames it. */
const FRAME_BYTES = 16;
/** What waits for the next piece to open, before the handlers are held up. */
const WAITING_BYTES_MAX = 256 * 1024;
/** While a piece is open, the node does not answer signs of life on the stream. */
const PIECE_MS_MAX = 5_000;

/**
 * Sends the response of the handlers to the node. The stream is one request to a proxy, and many
 * bound requests to 1 MiB, so that the rest of a longer response follows in pieces, each a request
 * of its own. Where the node takes none, or is not found by them, all goes over the stream.
 */
export class AnswerSender {
  /** Called when more is wanted, after `send` has returned false. */
  onDrain: () => void = () => undefined;
  readonly #stream: DialInStream;
  readonly #openPiece: (signal: AbortSignal) => Promise<OpenPiece | undefined>;
  readonly #over = new AbortController();
  /** Where data goes: the stream, or a piece. */
  #request: DialInStream;
  #roomBytes = REQUEST_BYTES_MAX;
  #takesPieces = false;
  #pieceEnd: NodeJS.Timeout | undefined;
  /** Resolves when the node has read the last piece: it is not to hold several. */
  #isRead: Promise<void> | undefined;
  #isOpening = false;
  readonly #waiting = new ByteGatherer();
  #needsDrain = false;
  #isEnding = false;

  /** @param openPiece resolves with `undefined` if the node is not found */
  constructor(
    stream: DialInStream,
    openPiece: (signal: AbortSignal) => Promise<OpenPiece | undefined>,
  ) {
    this.#stream = stream;
    this.#request = stream;
    this.#openPiece = openPiece;
    stream.once("metadata", (metadata) => {
      this.#takesPieces = metadata.get("stet-takes-pieces").length > 0;
    });
  }

  sendHead(head: PartHead): void {
    this.#stream.write({ head });
  }

  /** Returns false once it has enough; `onDrain` is called when it wants more. */
  send(data: Uint8Array): boolean {
    const isFull = this.#takesPieces && data.length + FRAME_BYTES > this.#roomBytes;
    if (!isFull && !this.#isOpening) return this.#write(data);
    this.#waiting.add(data);
    if (!this.#isOpening) void this.#goOn();
    this.#needsDrain ||= this.#waiting.byteCount > WAITING_BYTES_MAX;
    return !this.#needsDrain;
  }

  /** The response is complete. */
  end(): void {
    this.#isEnding = true;
    if (this.#isOpening || this.#over.signal.aborted) return;
    this.#endPiece();
    this.#stream.write({ isEnd: true });
    this.#stream.end();
  }

  /** Ends without the rest of the response. */
  abort(): void {
    clearTimeout(this.#pieceEnd);
    this.#over.abort();
    this.#stream.end();
  }

  #write(data: Uint8Array): boolean {
    this.#roomBytes -= data.length + FRAME_BYTES;
    if (this.#request.write({ data })) return true;
    this.#request.once("drain", () => this.onDrain());
    return false;
  }

  /** Opens the next piece, and sends what has waited for it. */
  async #goOn(): Promise<void> {
    const { signal } = this.#over;
    this.#isOpening = true;
    while (this.#waiting.byteCount > 0) {
      this.#endPiece();
      await this.#isRead;
      const piece = await this.#openPiece(signal);
      if (signal.aborted) return;
      if (piece === undefined) this.#takesPieces = false;
      else this.#beginPiece(piece);
      const bytes = this.#waiting.take();
      const length = this.#takesPieces ? this.#roomBytes - FRAME_BYTES : bytes.length;
      if (length < bytes.length) this.#waiting.add(bytes.subarray(length));
      if (!this.#write(bytes.subarray(0, length))) this.#needsDrain = false;
    }
    this.#isOpening = false;
    if (this.#needsDrain) this.onDrain();
    this.#needsDrain = false;
    if (this.#isEnding) this.end();
  }

  #beginPiece({ number, request, isRead }: OpenPiece): void {
    this.#stream.write({ piece: number });
    this.#request = request;
    this.#isRead = isRead;
    this.#roomBytes = REQUEST_BYTES_MAX;
    this.#pieceEnd = setTimeout(() => this.#endPiece(), PIECE_MS_MAX);
  }

  #endPiece(): void {
    clearTimeout(this.#pieceEnd);
    const request = this.#request;
    if (request === this.#stream) return;
    // Once it is ended, it does not tell any more that it has room.
    if (request.writableNeedDrain) request.once("finish", () => this.onDrain());
    request.write({ isEnd: true });
    request.end();
    this.#request = this.#stream;
    this.#roomBytes = 0;
  }
}
