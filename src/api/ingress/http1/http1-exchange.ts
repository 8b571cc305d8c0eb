import { Abandonable } from "#base/abandonable";
import { BodyCollector, type BodyLimits } from "#platform/listener/body-collector";
import type { ConnectionInfo } from "#platform/listener/connection-info";
import {
  type IngressResponse,
  readBodyAsOnePart,
  type ServerExchange,
} from "#platform/listener/server-exchange";
import type { StreamedResponse } from "#platform/listener/streamed-response";
import { StreamedResponseWriter } from "./answer-stream.ts";
import type { RequestHead } from "./request-head.ts";

export interface ExchangeOwner {
  readonly connectionInfo: ConnectionInfo;
  /**
   * Called when a route needs a body that has not arrived. The client may be waiting for `100
   * Continue`.
   */
  onBodyWanted(exchange: Http1Exchange): void;
  onResponse(exchange: Http1Exchange): void;
}

/** One request of a connection, and its response until it is written. */
export class Http1Exchange extends Abandonable implements ServerExchange {
  readonly head: RequestHead;
  readonly body: BodyCollector;
  readonly #owner: ExchangeOwner;
  #response: IngressResponse | undefined;
  #stream: StreamedResponseWriter | undefined;
  #continueWanted = false;

  constructor(head: RequestHead, bodies: BodyLimits, owner: ExchangeOwner) {
    super();
    this.head = head;
    this.body = new BodyCollector(bodies);
    this.#owner = owner;
  }

  readonly httpVersion = 1;

  get method(): string {
    return this.head.method;
  }

  get target(): string {
    return this.head.target;
  }

  get headers(): readonly string[] {
    return this.head.headers;
  }

  get contentLength(): number | undefined {
    return this.head.contentLength;
  }

  get connection(): ConnectionInfo {
    return this.#owner.connectionInfo;
  }

  get response(): IngressResponse | undefined {
    return this.#response;
  }

  /** The response, if it is streamed. */
  get answerStream(): StreamedResponseWriter | undefined {
    return this.#stream;
  }

  get isAnswered(): boolean {
    return this.#response !== undefined || this.#stream !== undefined;
  }

  /** True if the client waits for `100 Continue` and a route wants the body. */
  get wantsContinue(): boolean {
    return this.#continueWanted && !this.body.settled && !this.isAnswered;
  }

  readBody(bytesMax?: number): Uint8Array | Promise<Uint8Array> {
    if (!this.body.settled) {
      this.#continueWanted = this.head.expectsContinue;
      this.#owner.onBodyWanted(this);
    }
    return this.body.read(bytesMax);
  }

  readParts(): AsyncIterable<Uint8Array> {
    return readBodyAsOnePart(this);
  }

  respond(response: IngressResponse): void {
    if (this.isAnswered) return;
    this.#response = response;
    this.body.discard();
    this.#owner.onResponse(this);
  }

  stream(response: StreamedResponse): Promise<void> {
    if (this.isAnswered) return Promise.resolve();
    this.#stream = new StreamedResponseWriter(response, this.head);
    this.body.discard();
    this.#owner.onResponse(this);
    return this.#stream.sent;
  }

  /** Abandons the request, or aborts its streamed response, because the client has disconnected. */
  leave(): void {
    if (this.isAnswered) this.#stream?.abort();
    else this.abandon();
  }

  onContinueSent(): void {
    this.#continueWanted = false;
  }
}
