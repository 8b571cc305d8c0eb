/** HTTP/1 as Node reads it, in front of the same routes: the reference for our own server. */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";

import { pathAndQueryOf } from "#platform/listener/origin-form";
import {
  type ExchangeHandler,
  type IngressResponse,
  readBodyAsOnePart,
  type ServerExchange,
} from "#platform/listener/server-exchange";
import { LOCAL_CLIENT } from "../../unit/api/ingress/support.ts";

export function createNodeServer(onExchange: ExchangeHandler): Server {
  return createServer({ requireHostHeader: false }, (message, response) => {
    const target = pathAndQueryOf(message.method ?? "", message.url ?? "");
    if (target === undefined) response.writeHead(400, { "content-length": "0" }).end();
    else onExchange(new NodeExchange(message, response, target));
  });
}

class NodeExchange implements ServerExchange {
  readonly httpVersion = 1;
  readonly connection = LOCAL_CLIENT;
  readonly method: string;
  readonly target: string;
  readonly headers: readonly string[];
  readonly contentLength: number | undefined;
  readonly #message: IncomingMessage;
  readonly #response: ServerResponse;

  constructor(message: IncomingMessage, response: ServerResponse, target: string) {
    this.#message = message;
    this.#response = response;
    this.target = target;
    this.method = message.method ?? "";
    this.headers = message.rawHeaders.map((text, i) => (i % 2 === 0 ? text.toLowerCase() : text));
    const length = message.headers["content-length"];
    this.contentLength = length === undefined ? undefined : Number(length);
  }

  async readBody(): Promise<Uint8Array> {
    return Buffer.concat(await this.#message.toArray());
  }

  readParts(): AsyncIterable<Uint8Array> {
    return readBodyAsOnePart(this);
  }

  onAbandoned(): void {}

  respond({ status, headers, body }: IngressResponse): void {
    const hasLength = status !== 204 && status !== 304;
    const framing = hasLength ? ["content-length", `${body.length}`] : [];
    this.#response.writeHead(status, [...headers, ...framing]).end(body);
    this.#message.resume();
  }

  stream(): Promise<void> {
    throw new Error("Streamed responses are not compared");
  }
}
