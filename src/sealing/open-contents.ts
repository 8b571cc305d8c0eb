/** Opens what is sealed, where it leaves for handlers, clients, queries and pages. */
import { hasCode, type ServerError } from "#errors";
import {
  type AttemptFailure,
  COMMAND_TYPES,
  decodeInput,
  decodeNotification,
  encodeCompletion,
  encodeInput,
  encodeSignal,
  type Failure,
  failureOf,
  type Header,
  type InvocationResult,
  type InvocationStatus,
  isNotificationType,
  type JournalEntry,
  type NotificationResult,
  type ScheduleStatus,
  SEALED_KINDS,
  sealedKindOf,
} from "#model";
import type { PartitionReply, PromiseStatus, StoredEvent } from "#state-machine";
import { changeContents } from "./message-contents.ts";
import type { Sealer } from "./sealer.ts";

/** What is shown in place of what nobody can read any more. */
const LOST = "(encrypted, and its key was destroyed)";
const CUT = "(encrypted, and too long)";
const LOST_VALUE = new TextEncoder().encode(JSON.stringify(LOST));
const LOST_INPUT = encodeInput([], LOST_VALUE);

/** Opens contents. Those whose key was destroyed are replaced by a note. */
export class ContentOpener {
  readonly #sealer: Sealer;
  /** The state machine keeps the entries that it was given. */
  readonly #entries = new WeakMap<JournalEntry, JournalEntry>();

  constructor(sealer: Sealer) {
    this.#sealer = sealer;
  }

  value(content: Uint8Array): Uint8Array {
    return this.#orLost(() => this.#sealer.open(content), LOST_VALUE);
  }

  text(text: string): string {
    try {
      return this.#sealer.openText(text);
    } catch (error) {
      // What a schedule keeps of a long error has no end.
      if (hasCode(error, "SEALED_DATA_DAMAGED")) return CUT;
      if (hasCode(error, "KEY_DESTROYED")) return LOST;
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

  /** A result that nobody can read any more is a failure. */
  result<Result extends NotificationResult>(result: Result): Result | InvocationResult {
    if (result.kind === "failure") return { ...result, failure: this.failure(result.failure) };
    if (result.kind !== "success") return result;
    try {
      return { ...result, value: this.#sealer.open(result.value) };
    } catch (error) {
      if (!hasCode(error, "KEY_DESTROYED")) throw error;
      return failedWith(error);
    }
  }

  entry(entry: JournalEntry): JournalEntry {
    const known = this.#entries.get(entry);
    if (known !== undefined) return known;
    const body = this.#body(entry);
    const opened = body === entry.body ? entry : { ...entry, body };
    this.#entries.set(entry, opened);
    return opened;
  }

  /** @throws ServerError `KEY_DESTROYED` if a part of the input, as it is stored, is lost */
  requireInput({ body }: JournalEntry): void {
    const { headers, payload } = decodeInput(body);
    this.#sealer.open(payload);
    for (const [, text] of headers) this.#sealer.openText(text);
  }

  reply(reply: PartitionReply): PartitionReply {
    return reply.kind === "result" ? { ...reply, result: this.result(reply.result) } : reply;
  }

  status(status: InvocationStatus): InvocationStatus {
    if (status.kind !== "completed") return status;
    return { ...status, result: this.result(status.result) };
  }

  /** As lists show it: a successful result stays sealed. */
  listed(status: InvocationStatus): InvocationStatus {
    const hasFailed = status.kind === "completed" && status.result.kind === "failure";
    return hasFailed ? this.status(status) : status;
  }

  promise(promise: PromiseStatus): PromiseStatus {
    return { ...promise, result: promise.result && this.result(promise.result) };
  }

  schedule(status: ScheduleStatus): ScheduleStatus {
    const { definition, results } = status;
    const { call } = definition;
    const headers = call.headers.map((header) => this.header(header));
    const opened = { ...call, headers, payload: this.value(call.payload) };
    return {
      ...status,
      definition: { ...definition, call: opened },
      results: results.map((each) => ({ ...each, reason: each.reason && this.text(each.reason) })),
    };
  }

  event(stored: StoredEvent): StoredEvent {
    const { event } = stored;
    if (event.kind === "suspended" || event.cause === undefined) return stored;
    return { ...stored, event: { ...event, cause: this.cause(event.cause) } };
  }

  #body({ type, body }: JournalEntry): Uint8Array {
    if (isNotificationType(type)) return this.#notification(type, body);
    if (type === COMMAND_TYPES.input) {
      const { payload } = decodeInput(body);
      const isWhole = sealedKindOf(payload) === SEALED_KINDS.input;
      const open = () => this.#sealer.open(payload);
      if (isWhole) return this.#orLost(open, LOST_INPUT);
    }
    return changeContents(type, body, this).body;
  }

  /** A handler that waits for what nobody can read any more is told so. */
  #notification(type: number, body: Uint8Array): Uint8Array {
    const strict = {
      value: (content: Uint8Array) => this.#sealer.open(content),
      failure: (failure: Failure) => this.failure(failure),
      header: (header: Header) => header,
    };
    try {
      return changeContents(type, body, strict).body;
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

function failedWith({ status, message }: ServerError): InvocationResult {
  return { kind: "failure", failure: failureOf(status, message) };
}
