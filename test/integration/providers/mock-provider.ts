/** A server that answers the clients of model providers with the cases of `errors.json`. */
import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import table from "./errors.json" with { type: "json" };

export interface Case {
  readonly name: string;
  readonly status: number;
  readonly headers?: Record<string, string>;
  readonly body?: unknown;
  readonly breaks?: "event" | "connection" | "silence";
  readonly kind: string;
  readonly code?: string;
  readonly delayMs?: number;
  readonly isBilled?: boolean;
}

export const CASES = table.cases as readonly Case[];
export const apiOf = (name: string) => name.split("-")[0] as keyof typeof table.streamStarts;

const ANSWER = {
  choices: [{ index: 0, message: { role: "assistant", content: "Hello" } }],
  content: [{ type: "text", text: "Hello" }],
  usage: { total_tokens: 7 },
};

/**
 * @param choose gets the first part of a request's path, and returns the name of a case. For any
 * other text, the request succeeds.
 */
export async function startProvider(choose: (part: string) => string) {
  const server = createServer(async (request, response) => {
    await once(request.resume(), "end");
    const name = choose(request.url?.split("/")[1] ?? "");
    await answer(CASES.find((each) => each.name === name) ?? { status: 200 }, response);
  });
  // After Node's 5 s, a starved client may send on a connection that has just been closed.
  server.keepAliveTimeout = 600_000;
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    stop: () => void server.close().closeAllConnections(),
  };
}

async function answer(given: Partial<Case>, response: ServerResponse): Promise<void> {
  const { name = "", status = 0, headers, body = ANSWER, breaks } = given;
  if (breaks === undefined) {
    const isText = typeof body === "string";
    const type = isText ? "text/html" : "application/json";
    response.writeHead(status, { "content-type": type, ...headers });
    return void response.end(isText ? body : JSON.stringify(body));
  }
  if (status === 200) {
    response.writeHead(200, { "content-type": "text/event-stream" });
    response.write(table.streamStarts[apiOf(name)]);
    // Google's client finds an error only in a chunk of its own.
    await sleep(100);
  }
  if (breaks === "connection") response.destroy();
  if (breaks !== "event") return;
  const json = JSON.stringify(body);
  const events = { openai: `data: ${json}\n\n`, anthropic: `event: error\ndata: ${json}\n\n` };
  response.end({ ...events, google: json }[apiOf(name)]);
}
