/** A model with the APIs of OpenAI and Anthropic, which the check steers. */
import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import { json } from "node:stream/consumers";

const WORD_MS = 100;
export const RETRY_AFTER_MS = 2_000;

export class MockModel {
  /** The times of all requests, by `performance.now`. */
  readonly requestsAtMs: number[] = [];
  /** How many further requests get a 429. */
  refusals = 0;
  /** Streamed answers go on until this is set. Each of their words names its request. */
  isFinishing = false;

  async listen(port: number): Promise<void> {
    const server = createServer((request, response) => {
      void json(request).then((body) => this.#answer(body as { stream?: boolean }, response));
    });
    await once(server.listen(port, "127.0.0.1").unref(), "listening");
  }

  #answer({ stream }: { stream?: boolean }, response: ServerResponse): void {
    const request = this.requestsAtMs.push(performance.now());
    const headers = { "content-type": "application/json" };
    if (this.refusals > 0) {
      this.refusals--;
      response.writeHead(429, { ...headers, "retry-after": `${RETRY_AFTER_MS / 1_000}` });
      response.end('{"error": {"type": "rate_limit_error", "message": "Slow down"}}');
    } else if (stream) this.#talk(request, response);
    else response.writeHead(200, headers).end("{}");
  }

  #talk(request: number, response: ServerResponse): void {
    const send = (choice: object) =>
      response.write(`data: ${JSON.stringify({ choices: [choice] })}\n\n`);
    response.writeHead(200, { "content-type": "text/event-stream" });
    let word = 0;
    const timer = setInterval(() => {
      send({ delta: { content: `${request}.${word++} ` } });
      if (!this.isFinishing) return;
      clearInterval(timer);
      send({ delta: {}, finish_reason: "stop" });
      response.end("data: [DONE]\n\n");
    }, WORD_MS);
    response.on("close", () => clearInterval(timer));
  }
}
