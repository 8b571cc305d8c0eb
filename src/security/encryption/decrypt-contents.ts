/** Decrypts contents as they leave for handlers, clients, queries and pages. */
import { hasCode, type ServerError } from "#core/errors/index";
import {
  type AttemptFailure,
  COMMAND_TYPES,
  DESTROYED_TEXT,
  DUE_TIME_HEADER,
  decodeInput,
  decodeNotification,
  ENCRYPTED_KINDS,
  ENCRYPTED_TEXT_PREFIX,
  encodeCompletion,
  encodeInput,
  encodeSignal,
  encryptedKindOf,
  type Failure,
  failureOf,
  type Header,
  type InvocationResult,
  type InvocationStatus,
  isEncryptedText,
  isNotificationType,
  type JournalEntry,
  type NotificationResult,
  type ScheduleStatus,
  type StoredRetry,
} from "#core/model/index";
import type { PartitionReply, PromiseStatus, StoredEvent } from "#core/state-machine/index";
import type { Encryptor } from "./encryptor.ts";
import { type ContentTransform, transformContents } from "./message-contents.ts";

/** The texts that are shown in place of contents that cannot be read. */
const DAMAGED = "(encrypted, and damaged)";
const CUT = "(encrypted, and too long)";
/**
 * Matches the text that a schedule stores about a failed call: the error code, the start of the
 * encrypted message, and the truncation marker.
 */
const FAILED_CALL = new RegExp(
  `^(\\[\\d+\\] )(${ENCRYPTED_TEXT_PREFIX}[\\w-]+)(… \\(\\d+ more characters\\))?$`,
);
/**
 * Inputs up to this size are not cached. Most are read only once, so decrypting again costs less
 * than caching them all.
 */
const SHORT_INPUT_BYTES = 1_024;
const LOST_VALUE = new TextEncoder().encode(JSON.stringify(DESTROYED_TEXT));
const LOST_INPUT = encodeInput([], LOST_VALUE);

/** Decrypts contents. Those whose key was destroyed are replaced by a note. */
export class ContentDecryptor {
  readonly #encryptor: Encryptor;
  /** Caches decrypted entries, keyed by the entry objects that the state machine keeps. */
  readonly #entries = new WeakMap<JournalEntry, JournalEntry>();

  constructor(encryptor: Encryptor) {
    this.#encryptor = encryptor;
  }

  value(content: Uint8Array): Uint8Array {
    return this.#orLost(() => this.#encryptor.decrypt(content), LOST_VALUE);
  }

  /**
   * Decrypts a value. Unlike `value`, it throws instead of returning a note if the key was
   * destroyed.
   * @throws ServerError `KEY_DESTROYED`
   */
  requireValue(content: Uint8Array): Uint8Array {
    return this.#encryptor.decrypt(content);
  }

  text(text: string): string {
    try {
      return this.#encryptor.decryptText(text);
    } catch (error) {
      if (hasCode(error, "SEALED_DATA_DAMAGED")) return DAMAGED;
      if (hasCode(error, "KEY_DESTROYED")) return DESTROYED_TEXT;
      throw error;
    }
  }

  header([name, text]: Header): Header {
    return [name, this.text(text)];
  }

  failure({ code, message, metadata, stacktrace }: Failure): Failure {
    return {
      code,
      message: this.text(message),
      metadata: metadata?.map(([name, text]) => [name, this.text(text)]),
      stacktrace: stacktrace && this.text(stacktrace),
    };
  }

  cause(cause: AttemptFailure): AttemptFailure {
    return { ...cause, failure: this.failure(cause.failure) };
  }

  /** Decrypts a result. A value whose key was destroyed becomes a failure. */
  result<Result extends NotificationResult>(result: Result): Result | InvocationResult {
    if (result.kind === "failure") return { ...result, failure: this.failure(result.failure) };
    if (result.kind !== "success") return result;
    try {
      return { ...result, value: this.#encryptor.decrypt(result.value) };
    } catch (error) {
      if (!hasCode(error, "KEY_DESTROYED")) throw error;
      return failedWith(error);
    }
  }

  entry(entry: JournalEntry): JournalEntry {
    const isKept = entry.type !== COMMAND_TYPES.input || entry.body.length > SHORT_INPUT_BYTES;
    const known = isKept ? this.#entries.get(entry) : undefined;
    if (known !== undefined) return known;
    const body = this.#body(entry);
    const decrypted = body === entry.body ? entry : { ...entry, body };
    if (isKept) this.#entries.set(entry, decrypted);
    return decrypted;
  }

  /**
   * Checks that a stored input can still be decrypted.
   * @throws ServerError `KEY_DESTROYED` if the key for any part of it was destroyed
   */
  requireInput({ body }: JournalEntry): void {
    const { headers, payload } = decodeInput(body);
    this.#encryptor.decrypt(payload, kindOfInput(payload));
    const name = scheduleNameIn(headers);
    for (const [, text] of headers) if (text !== name) this.#encryptor.decryptText(text);
  }

  reply(reply: PartitionReply): PartitionReply {
    return reply.kind === "result" ? { ...reply, result: this.result(reply.result) } : reply;
  }

  status(status: InvocationStatus): InvocationStatus {
    if (status.kind === "completed") return { ...status, result: this.result(status.result) };
    if (status.kind !== "invoked" || status.retry === undefined) return status;
    return { ...status, retry: this.retry(status.retry) };
  }

  retry(retry: StoredRetry): StoredRetry {
    return { ...retry, cause: retry.cause && this.cause(retry.cause) };
  }

  /** Decrypts a status for lists, in which a successful result stays encrypted. */
  listed(status: InvocationStatus): InvocationStatus {
    const hasSucceeded = status.kind === "completed" && status.result.kind !== "failure";
    return hasSucceeded ? status : this.status(status);
  }

  promise(promise: PromiseStatus): PromiseStatus {
    return { ...promise, result: promise.result && this.result(promise.result) };
  }

  schedule(status: ScheduleStatus): ScheduleStatus {
    const { definition, results } = status;
    const { call } = definition;
    const headers = call.headers.map((header) => this.header(header));
    const decrypted = { ...call, headers, payload: this.value(call.payload) };
    return {
      ...status,
      definition: { ...definition, call: decrypted },
      results: results.map((each) => ({ ...each, reason: this.#reason(each.reason) })),
    };
  }

  event(stored: StoredEvent): StoredEvent {
    const { event } = stored;
    if (event.kind === "suspended" || event.cause === undefined) return stored;
    return { ...stored, event: { ...event, cause: this.cause(event.cause) } };
  }

  /**
   * Decrypts the reason that a schedule stores for a failed call. Other reasons are returned
   * unchanged: they are plain text from the state machine, with names that users chose.
   */
  #reason(reason: string | undefined): string | undefined {
    const [, code, message = "", cut] = FAILED_CALL.exec(reason ?? "") ?? [];
    if (code === undefined) return reason;
    return cut === undefined ? code + this.text(message) : CUT;
  }

  #body({ type, body }: JournalEntry): Uint8Array {
    if (isNotificationType(type)) return this.#notification(type, body);
    return type === COMMAND_TYPES.input
      ? this.#input(body)
      : transformContents(type, body, this).body;
  }

  #input(body: Uint8Array): Uint8Array {
    const { headers, payload } = decodeInput(body);
    if (kindOfInput(payload) === ENCRYPTED_KINDS.input) {
      const whole = this.#orLost(
        () => this.#encryptor.decrypt(payload, ENCRYPTED_KINDS.input),
        LOST_INPUT,
      );
      if (whole !== payload) return whole;
    }
    const name = scheduleNameIn(headers);
    const change: ContentTransform = {
      value: (content) => this.value(content),
      failure: (failure) => failure,
      header: (header) => (header[1] === name ? header : this.header(header)),
    };
    return transformContents(COMMAND_TYPES.input, body, change).body;
  }

  /**
   * Decrypts a notification. If its key was destroyed, the waiting handler gets a failure instead.
   */
  #notification(type: number, body: Uint8Array): Uint8Array {
    const strict = {
      value: (content: Uint8Array) => this.#encryptor.decrypt(content),
      failure: (failure: Failure) => this.failure(failure),
      header: (header: Header) => header,
    };
    try {
      return transformContents(type, body, strict).body;
    } catch (error) {
      if (!hasCode(error, "KEY_DESTROYED")) throw error;
      const { id } = decodeNotification(body);
      const result = failedWith(error);
      return id.kind === "signal"
        ? encodeSignal(id.signal, result)
        : encodeCompletion(type, id.completionId, result);
    }
  }

  #orLost<T>(open: () => T, lost: T): T {
    try {
      return open();
    } catch (error) {
      if (hasCode(error, "KEY_DESTROYED")) return lost;
      throw error;
    }
  }
}

/**
 * Returns which of the `ENCRYPTED_KINDS` an input payload has. The payload of an external call is
 * of the kind `input`, which also contains the headers.
 */
function kindOfInput(payload: Uint8Array): number {
  return encryptedKindOf(payload) === ENCRYPTED_KINDS.input
    ? ENCRYPTED_KINDS.input
    : ENCRYPTED_KINDS.value;
}

/**
 * Returns the name of the schedule that made a call, if any. A schedule's call has its name and due
 * time as the last two headers, unencrypted. Copies that a handler has forwarded are encrypted, and
 * do not count.
 */
function scheduleNameIn(headers: readonly Header[]): string | undefined {
  const [name, due = ""] = headers.at(-1) ?? [];
  const isScheduled = name === DUE_TIME_HEADER && due !== "" && !isEncryptedText(due);
  return isScheduled ? headers.at(-2)?.[1] : undefined;
}

function failedWith({ status, message }: ServerError): InvocationResult {
  return { kind: "failure", failure: failureOf(status, message) };
}
