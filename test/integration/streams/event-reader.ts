import type { Readable } from "node:stream";

/** Collects the server-sent events of a JSON stream, as an `EventSource` would. */
export class EventReader {
  readonly messages: unknown[] = [];
  lastId = "";
  /** Resolves at a proper end of the response, and rejects if it breaks off. */
  readonly ended: Promise<void>;

  constructor(body: Readable | ReadableStream<Uint8Array> | null) {
    this.ended = this.#read(body as AsyncIterable<Uint8Array>);
    this.ended.catch(() => undefined);
  }

  async #read(body: AsyncIterable<Uint8Array>): Promise<void> {
    const decoder = new TextDecoder();
    let rest = "";
    for await (const bytes of body) {
      const events = (rest + decoder.decode(bytes, { stream: true })).split("\n\n");
      rest = events.pop() ?? "";
      for (const event of events) {
        const data = /^event: data\ndata:(.*)/.exec(event)?.[1];
        if (data !== undefined) this.messages.push(...JSON.parse(data));
        this.lastId = /^id:(.*)$/m.exec(event)?.[1] ?? this.lastId;
      }
    }
  }
}
