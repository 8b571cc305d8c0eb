/** Encrypts user contents before they are written to a log record. */

import {
  type AttemptEvent,
  type AttemptFailure,
  type BuiltInRequest,
  ENCRYPTED_KINDS,
  type EncryptionContext,
  encodeInput,
  type Failure,
  failureOf,
  type Header,
  type InvocationRequest,
  isEventService,
  type JournalCommand,
  type JournalEntry,
  type NotificationResult,
  packEncryptedParts,
  type ScheduleDefinition,
  type StreamMessages,
  type StreamRequest,
  splitJsonList,
} from "#core/model/index";
import { withJournalCommandPayload } from "#core/records/journal-command";
import type { Encryptor } from "./encryptor.ts";
import { type ContentTransform, transformContents } from "./message-contents.ts";
import { keyDestroyedError } from "./problems.ts";

/** Encrypts with the key of one scope. */
export class ContentEncryptor {
  readonly #encryptor: Encryptor;
  readonly #scope: string | undefined;
  readonly #series: string | undefined;

  /**
   * @param series makes encryption deterministic: equal values and texts with the same series name
   *   encrypt to equal bytes
   */
  constructor(encryptor: Encryptor, scope: string | undefined, series?: string) {
    this.#encryptor = encryptor;
    this.#scope = scope;
    this.#series = series;
  }

  value(content: Uint8Array): Uint8Array {
    return this.#encryptor.encrypt(this.#scope, content, ENCRYPTED_KINDS.value, this.#series);
  }

  text(text: string): string {
    return this.#encryptor.encryptText(this.#scope, text, this.#series);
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

  result<Result extends NotificationResult>(result: Result): Result {
    if (result.kind === "success") return { ...result, value: this.value(result.value) };
    return result.kind === "failure"
      ? { ...result, failure: this.failure(result.failure) }
      : result;
  }

  /**
   * Encrypts an external call. The headers move into the payload, since one encrypted value costs
   * less than two.
   */
  request(request: InvocationRequest): InvocationRequest {
    return { ...request, headers: [], payload: this.input(request.headers, request.payload) };
  }

  /** Encrypts the headers and payload of a call as a single payload. */
  input(headers: readonly Header[], payload: Uint8Array): Uint8Array {
    return this.#encryptor.encrypt(
      this.#scope,
      encodeInput(headers, payload),
      ENCRYPTED_KINDS.input,
    );
  }

  entry(entry: JournalEntry): JournalEntry {
    return { ...entry, body: transformContents(entry.type, entry.body, this).body };
  }

  schedule(definition: ScheduleDefinition): ScheduleDefinition {
    const { call } = definition;
    const headers = call.headers.map((header) => this.header(header));
    return { ...definition, call: { ...call, headers, payload: this.value(call.payload) } };
  }

  messages({ data, count }: StreamMessages): StreamMessages {
    return { data: this.value(data), count };
  }

  /**
   * Encrypts a handler's request to a stream: the data with the key of the stream's scope, and the
   * prepared response with the key of the handler's scope.
   */
  streamRequest(request: StreamRequest): StreamRequest {
    const stream = new ContentEncryptor(this.#encryptor, request.address.scope);
    let { action } = request;
    if (action.kind === "open") action = { ...action, reset: stream.value(action.reset) };
    if (action.kind === "append")
      action = { ...action, messages: stream.messages(action.messages) };
    return { ...request, action, answer: request.answer && this.value(request.answer) };
  }

  #builtIn(request: BuiltInRequest): BuiltInRequest {
    if (request.kind === "answered") return { ...request, result: this.result(request.result) };
    const { address, action } = request;
    const isUsable = action.kind === "delete" || this.#encryptor.hasKey(address.scope);
    if (isUsable) return this.streamRequest(request);
    const { status, message } = keyDestroyedError(address.scope);
    return { kind: "answered", result: { kind: "failure", failure: failureOf(status, message) } };
  }

  /** Encrypts an event that a handler of this scope reports. */
  event(event: AttemptEvent, owner: EncryptionContext): AttemptEvent {
    if (owner.lineage === undefined || !goesIntoEvent(event, owner))
      return this.#event(event, owner);
    return new ContentEncryptor(this.#encryptor, this.#scope, owner.lineage).#event(event, owner);
  }

  #event(event: AttemptEvent, { parts }: EncryptionContext): AttemptEvent {
    switch (event.kind) {
      case "command":
        return this.#command(
          event,
          parts && event.command.kind === "output" ? this.#dividing(parts) : this,
        );
      case "run-completion":
        return { ...event, result: this.result(event.result) };
      case "fail-attempt":
        return { ...event, cause: this.#cause(event.cause) };
      case "pause":
        return { ...event, cause: event.cause && this.#cause(event.cause) };
      case "fail": {
        // The call has the scope of the failed job, and no headers.
        const { failure, onFailure: call } = event;
        const onFailure = call && { ...call, payload: this.value(call.payload) };
        return { ...event, failure: this.failure(failure), ...(onFailure && { onFailure }) };
      }
      default:
        return event;
    }
  }

  /**
   * Encrypts an attempt's failure. Its message is encrypted deterministically, since the state
   * machine compares messages to merge repeated failures into one event.
   */
  #cause(cause: AttemptFailure): AttemptFailure {
    const { message: text } = cause.failure;
    const message = this.#encryptor.encryptText(this.#scope, text, "");
    return { ...cause, failure: { ...this.failure({ ...cause.failure, message: "" }), message } };
  }

  /**
   * Encrypts the result of a batch of calls both whole and as one part per call, since the state
   * machine cannot split an encrypted result.
   */
  #dividing(lengths: readonly number[]): ContentTransform {
    return {
      value: (whole) => {
        const parts = whole.length === 0 ? undefined : splitJsonList(whole, lengths);
        if (parts === undefined) return this.value(whole);
        return packEncryptedParts(
          ENCRYPTED_KINDS.divided,
          [whole, ...parts].map((each) => this.value(each)),
        );
      },
      failure: (failure) => this.failure(failure),
      header: (header) => this.header(header),
    };
  }

  #command(
    event: AttemptEvent & { readonly kind: "command" },
    change: ContentTransform,
  ): AttemptEvent {
    const { type, command: unencrypted } = event;
    const { body, value, failure } = transformContents(type, event.body, change);
    let command = unencrypted;
    if (value !== undefined) command = withJournalCommandPayload(command, value);
    else if (failure !== undefined && "result" in command) {
      command = { ...command, result: { kind: "failure", failure } } as JournalCommand;
    }
    if (command.kind === "built-in")
      command = { ...command, request: this.#builtIn(command.request) };
    if ("call" in command && "call" in unencrypted) {
      const { call } = unencrypted;
      // If a call publishes an event without a scope, encrypt it with the sender's key. The event
      // is then lost if that key is destroyed.
      const { scope = isEventService(call.target.service) ? this.#scope : undefined } = call.target;
      const callee =
        scope === this.#scope ? this : new ContentEncryptor(this.#encryptor, scope, this.#series);
      const headers = call.headers.map((header) => callee.header(header));
      // The journal entry and the callee's input share one encrypted copy of the payload, unless
      // the callee's scope has a different encryption key.
      const payload = callee === this ? command.call.payload : callee.value(call.payload);
      command = { ...command, call: { ...call, headers, payload } };
    }
    return { ...event, body, command };
  }
}

function goesIntoEvent(event: AttemptEvent, { sendsResult = false }: EncryptionContext): boolean {
  if (event.kind !== "command") return event.kind === "fail" && sendsResult;
  const { command } = event;
  if ("call" in command) return isEventService(command.call.target.service);
  return command.kind === "output" && sendsResult;
}
