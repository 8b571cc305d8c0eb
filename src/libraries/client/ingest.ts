/**
 * Sends many one-way calls over one gRPC stream. Each call takes effect exactly once, however often
 * the stream is interrupted.
 */
import process from "node:process";
import {
  Client,
  type ClientDuplexStream,
  credentials,
  Metadata,
  type ServiceError,
  status,
} from "@grpc/grpc-js";
import { backoffMs } from "#async/backoff";
import { sleep } from "#async/sleep";
import { systemScheduler } from "#async/timers";
import { loadProtobufCodecs } from "#core/messages/message";
import { encodeRecord, ingestRequestCodec, ingestResponseCodec } from "./ingest-messages.ts";
import { warnOfUnknown } from "./options.ts";
import { startStopwatch } from "./stopwatch.ts";

/** A one-way call of a handler: the sender gets no result. */
export interface IngestRecord {
  /**
   * Must increase from record to record, like a row number. Stet uses it to deduplicate the call.
   */
  readonly offset: number;
  readonly service: string;
  readonly handler: string;
  /** The key of the virtual object or workflow. */
  readonly key?: string | undefined;
  /** The handler's input, which is sent as JSON. */
  readonly input?: unknown;
  readonly scope?: string | undefined;
  readonly limitKey?: string | undefined;
  /** Replaces the idempotency key that Stet derives from the producer and the offset. */
  readonly idempotencyKey?: string | undefined;
}

/** A record that Stet has refused. After `LIMIT_EXCEEDED`, the same call may succeed later. */
export interface Refusal {
  readonly offset: number;
  /** An error code from the manual's list of errors, such as `INVALID_ARGUMENT`. */
  readonly code: string;
  readonly message: string;
}

/** The options of `ingest`. */
export interface IngestOptions {
  /**
   * A node's ingress, such as `localhost:8080`. With several addresses, the client fails over to
   * the next.
   */
  readonly to: string | readonly string[];
  /** Names the source of the records: use the same name to send the same records again. */
  readonly producer: string;
  /** The token of a role that may call handlers. Nodes with `ingress.require-token` need it. */
  readonly token?: string | undefined;
  /** The records to send. The client reads them no faster than the server accepts them. */
  readonly records: Iterable<IngestRecord> | AsyncIterable<IngestRecord>;
  /**
   * Called when all records up to `offset` are durable or refused. After a restart, continue after
   * it.
   */
  readonly onCommitted?: (offset: number) => void;
  /**
   * Called for each refused record. Without this callback, `ingest` sends a record again until its
   * limit accepts it, and fails at any other refusal.
   */
  readonly onRefused?: (refusal: Refusal) => void;
  /**
   * Called when a connection fails or cannot be made, or when a record has to wait for a limit. The
   * client retries automatically.
   */
  readonly onRetry?: (error: Error) => void;
  /** Aborts the ingestion. Records that were already sent may still take effect. */
  readonly signal?: AbortSignal;
}

const PATH = "/stet.ingress.v1.Ingress/Ingest";
/** The most unconfirmed records in flight, which is as many as the server accepts at a time. */
const RECORDS_MAX = 1_024;
const BYTES_MAX = 16 * 1024 * 1024;
const LIMIT_EXCEEDED = "LIMIT_EXCEEDED";
const BACKOFF = { firstMs: 50, maxMs: 5_000 };
/**
 * gRPC keepalive settings. The client detects a dead server after the ping interval plus the
 * timeout, and then fails over.
 */
const KEEPALIVE = { "grpc.keepalive_time_ms": 20_000, "grpc.keepalive_timeout_ms": 10_000 };
/** The statuses for which a retry would fail in the same way. */
const FINAL: readonly number[] = [
  status.INVALID_ARGUMENT,
  status.UNIMPLEMENTED,
  status.UNAUTHENTICATED,
  status.PERMISSION_DENIED,
];

type Stream = ClientDuplexStream<Buffer, Buffer>;

/**
 * Sends the records, and resolves when all are durable or refused. Retries unavailable servers
 * indefinitely, and also full limits if there is no `onRefused`.
 * @throws Error if a record is refused for good and there is no `onRefused`, or if the whole stream
 *   is refused, as after a break that may have outlasted the idempotency retention of a record
 */
export async function ingest(options: IngestOptions): Promise<void> {
  const known = "to, producer, token, records, onCommitted, onRefused, onRetry, signal";
  warnOfUnknown(options, "ingest", known);
  await loadProtobufCodecs();
  const sender = new Sender(options);
  const onAbort = (): void => sender.fail(options.signal?.reason);
  options.signal?.addEventListener("abort", onAbort, { once: true });
  if (options.signal?.aborted === true) onAbort();
  try {
    await Promise.all([sender.read(), sender.connect()]);
  } finally {
    options.signal?.removeEventListener("abort", onAbort);
  }
}

interface Sent {
  readonly offset: number;
  /**
   * The encoded record. Undefined if it is durable already, or the client itself has refused it;
   * this entry then only waits until the earlier records are confirmed.
   */
  message: Buffer | undefined;
  /** Returns the age of its last write to a stream. */
  writtenMs?: () => number;
  /** Returns the age of the first write that a node may have accepted without saying so. */
  doubtedMs?: (() => number) | undefined;
}

/** Runs one `ingest`: `read` fills a window of unconfirmed records, while `connect` sends them. */
class Sender {
  readonly #options: IngestOptions;
  readonly #failing = new AbortController();
  /** The unconfirmed records in order. They are sent again after a reconnect. */
  readonly #unconfirmed: Sent[] = [];
  #bytes = 0;
  #lastOffset = -1;
  #stream: Stream | undefined;
  #isRead = false;
  #hasWarned = false;
  /** So many of the unconfirmed records are written to the present stream. */
  #writtenCount = 0;
  /**
   * The most records in flight. Each refused record is written to the log too, so a full limit
   * lowers this to one, and each confirmed record raises it by one.
   */
  #inFlightMax = RECORDS_MAX;
  #onConfirmed: (() => void) | undefined;

  constructor(options: IngestOptions) {
    this.#options = options;
  }

  fail(reason: unknown): void {
    this.#failing.abort(reason);
    this.#stream?.cancel();
    this.#onConfirmed?.();
  }

  /** Reads and sends the records, pausing while too many are unconfirmed. */
  async read(): Promise<void> {
    try {
      for await (const record of this.#options.records) {
        await this.#waitForCapacity(record);
        this.#take(record);
      }
      this.#isRead = true;
      this.#endIfDone();
    } catch (error) {
      this.fail(error);
      throw error;
    }
  }

  async #waitForCapacity({ offset }: IngestRecord): Promise<void> {
    if (!Number.isSafeInteger(offset) || offset < 0) {
      throw new RangeError(`offset ${offset} is no whole number from 0`);
    }
    if (offset <= this.#lastOffset) {
      throw new RangeError(`offset ${offset} follows ${this.#lastOffset}: offsets have to rise`);
    }
    this.#lastOffset = offset;
    while (this.#unconfirmed.length >= RECORDS_MAX || this.#bytes >= BYTES_MAX) {
      this.#failing.signal.throwIfAborted();
      await new Promise<void>((resolve) => {
        this.#onConfirmed = resolve;
      });
    }
    this.#failing.signal.throwIfAborted();
  }

  #take(record: IngestRecord): void {
    const { offset } = record;
    const sent: Sent = { offset, message: undefined };
    this.#unconfirmed.push(sent);
    try {
      sent.message = encodeRecord(record);
    } catch (error) {
      const message = `the record cannot be encoded: ${(error as Error).message}`;
      this.#refuse({ offset, code: "INVALID_ARGUMENT", message });
      this.#settle();
      return;
    }
    this.#bytes += sent.message.length;
    this.#write();
  }

  /** Keeps a stream open, and reconnects, until all records are confirmed. */
  async connect(): Promise<void> {
    const addresses = [this.#options.to].flat();
    const { signal } = this.#failing;
    let retries = 0;
    for (let attempt = 0; !this.#isDone(); attempt++) {
      signal.throwIfAborted();
      const before = this.#unconfirmed[0]?.offset;
      const error = await this.#send(addresses[attempt % addresses.length] ?? "");
      signal.throwIfAborted();
      if (error !== undefined) this.#handleError(error);
      signal.throwIfAborted();
      const hasMoved = this.#unconfirmed[0]?.offset !== before;
      retries = hasMoved ? 0 : retries + 1;
      if (!this.#isDone()) await sleep(systemScheduler, backoffMs(BACKOFF, retries), signal);
    }
    signal.throwIfAborted();
  }

  /** Handles a stream's error: fails the ingestion unless reconnecting can help. */
  #handleError(error: ServiceError): void {
    try {
      if (hasCode(error, "RETRY_TOO_LATE")) {
        const range = `${this.#unconfirmed[0]?.offset} to ${this.#lastOffset}`;
        throw new Error(`The records ${range} are unconfirmed: ${error.details}`, { cause: error });
      }
      if (FINAL.includes(error.code)) throw error;
      else if (hasCode(error, "PAYLOAD_TOO_LARGE")) this.#refuseLargest();
      else if (hasCode(error, LIMIT_EXCEEDED)) this.#waitForLimit(error);
      else this.#options.onRetry?.(error);
    } catch (reason) {
      this.fail(reason);
    }
  }

  /** A spent budget can hold the records up for days, so a program without `onRetry` is warned. */
  #waitForLimit(error: Error): void {
    const { onRetry, producer } = this.#options;
    this.#inFlightMax = 1;
    if (onRetry !== undefined) onRetry(error);
    else if (!this.#hasWarned) {
      process.emitWarning(`The records of "${producer}" wait for a limit: ${error.message}`, {
        code: "STET_INGEST_WAITS",
        detail: "Pass onRetry to hear of each wait, or onRefused to skip such records.",
      });
    }
    this.#hasWarned = true;
  }

  /**
   * Refuses the largest unconfirmed record. Servers of version 0.1 do not say which record is too
   * large, but the largest one must be.
   */
  #refuseLargest(): void {
    const sizeOf = (sent: Sent | undefined): number => sent?.message?.length ?? 0;
    let largest = this.#unconfirmed[0];
    for (const sent of this.#unconfirmed) if (sizeOf(sent) > sizeOf(largest)) largest = sent;
    if (largest?.message === undefined) return;
    const { offset, message } = largest;
    const text = `the record has ${message.length} bytes, more than the server takes`;
    this.#forget(largest);
    this.#refuse({ offset, code: "PAYLOAD_TOO_LARGE", message: text });
    this.#settle();
  }

  /**
   * Sends the records over one stream. Resolves when the stream ends, with its error if it failed.
   */
  async #send(address: string): Promise<ServiceError | undefined> {
    const client = new Client(address, credentials.createInsecure(), KEEPALIVE);
    let hasConnected = false;
    client.waitForReady(Infinity, (failure) => {
      hasConnected = failure === undefined;
    });
    const plain = (message: Buffer): Buffer => message;
    const metadata = new Metadata();
    const { token, onRefused } = this.#options;
    if (onRefused === undefined) metadata.set("stet-end-at-limit", "true");
    if (token !== undefined) metadata.set("authorization", `Bearer ${token}`);
    this.#addRetryAge(metadata);
    const stream: Stream = client.makeBidiStreamRequest(PATH, plain, plain, metadata);
    const ended = new Promise<ServiceError | undefined>((resolve) => {
      stream.on("data", (message: Buffer) => this.#confirm(message));
      stream.on("error", resolve);
      stream.on("end", () => resolve(undefined));
    });
    stream.write(ingestRequestCodec.encode({ producer: this.#options.producer }));
    this.#stream = stream;
    this.#writtenCount = 0;
    this.#write();
    this.#endIfDone();
    const error = await ended;
    this.#stream = undefined;
    // A stream that a limit ends has named what is durable.
    if (hasConnected && !(error && hasCode(error, LIMIT_EXCEEDED)))
      for (const sent of this.#unconfirmed.slice(0, this.#writtenCount))
        sent.doubtedMs ??= sent.writtenMs;
    client.close();
    return error;
  }

  /** Lets the node refuse a record that may have run, and whose retention may have passed. */
  #addRetryAge(metadata: Metadata): void {
    const doubted = this.#unconfirmed.filter((it) => it.message && it.doubtedMs !== undefined);
    const ageMs = doubted[0]?.doubtedMs?.();
    if (ageMs === undefined) return;
    metadata.set("stet-retry-age", String(ageMs));
    metadata.set("stet-retried-offset", String(doubted.at(-1)?.offset));
  }

  #write(): void {
    while (this.#writtenCount < Math.min(this.#unconfirmed.length, this.#inFlightMax)) {
      const sent = this.#unconfirmed[this.#writtenCount++];
      if (sent?.message === undefined) continue;
      sent.writtenMs = startStopwatch();
      this.#stream?.write(sent.message);
    }
  }

  #confirm(message: Buffer): void {
    const { committedOffset, refused = [], durableOffsets } = ingestResponseCodec.decode(message);
    try {
      for (const refusal of refused) this.#refuse(refusal);
      if (durableOffsets !== undefined && durableOffsets.length > 0) {
        const durable = new Set(durableOffsets);
        for (const sent of this.#unconfirmed) if (durable.has(sent.offset)) this.#forget(sent);
      }
      this.#settle(committedOffset);
    } catch (error) {
      this.fail(error);
    }
  }

  #forget(sent: Sent): void {
    this.#bytes -= sent.message?.length ?? 0;
    sent.message = undefined;
  }

  #refuse(refusal: Refusal): void {
    const { onRefused } = this.#options;
    if (onRefused === undefined) throw refusedError(refusal);
    onRefused(refusal);
  }

  /**
   * Removes the records up to `committedOffset` from the unconfirmed list, together with any
   * directly following records that need not be sent.
   */
  #settle(committedOffset = -1): void {
    const isOpen = ({ offset, message }: Sent): boolean =>
      message !== undefined && offset > committedOffset;
    const first = this.#unconfirmed.findIndex(isOpen);
    const settled = this.#unconfirmed.splice(0, first === -1 ? this.#unconfirmed.length : first);
    for (const { message } of settled) this.#bytes -= message?.length ?? 0;
    this.#writtenCount = Math.max(0, this.#writtenCount - settled.length);
    this.#inFlightMax += settled.filter(({ message }) => message !== undefined).length;
    this.#write();
    const last = settled.at(-1);
    if (last !== undefined) this.#options.onCommitted?.(last.offset);
    this.#onConfirmed?.();
    this.#endIfDone();
  }

  #isDone(): boolean {
    return this.#isRead && this.#unconfirmed.length === 0;
  }

  #endIfDone(): void {
    if (this.#isDone()) this.#stream?.end();
  }
}

/** Returns whether a gRPC error has a code of Stet. Its details contain that as plain text. */
function hasCode({ metadata }: ServiceError, code: string): boolean {
  const [details = ""] = metadata.get("grpc-status-details-bin");
  return details.includes(code);
}

function refusedError({ offset, code, message }: Refusal): Error {
  return new Error(`The record ${offset} was refused, ${code}: ${message}`);
}
