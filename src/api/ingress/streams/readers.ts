import type { Clock, Scheduler } from "#base/clock";
import { formatStreamAddress } from "#core/model/index";
import { IngressError } from "#runtime/submit/ingress-error";
import { type FollowedStream, StreamFeed } from "./feed.ts";
import { PageReadQueue } from "./page-reads.ts";
import { type ReaderClient, type ReaderHost, StreamReader } from "./reader.ts";
import { FairShareTracker } from "./shares.ts";
import type { IngressStreamOptions } from "./stream-options.ts";

/** The stream readers of a node, and the feeds that they share. Enforces `streams.max-readers`. */
export class StreamReaders implements ReaderHost {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly pages: PageReadQueue;
  readonly #options: IngressStreamOptions;
  readonly #readers = new Set<StreamReader>();
  readonly #shares = new FairShareTracker<StreamReader>();
  readonly #feeds = new Map<string, StreamFeed>();
  #isClosed = false;

  constructor(options: IngressStreamOptions, clock: Clock) {
    this.#options = options;
    this.clock = clock;
    this.scheduler = options.scheduler;
    this.pages = new PageReadQueue(options.service);
    options.signingKeys.onRotation(() => {
      for (const reader of this.#readers) if (reader.client.expiresAtMs !== undefined) reader.end();
    });
  }

  get held(): Readonly<Record<string, number>> {
    return { streamReaders: this.#readers.size, streamFeeds: this.#feeds.size };
  }

  /**
   * Opens a reader, which the caller must end. If the node is full, evicts a reader of the owner
   * that has the most.
   *
   * @throws IngressError if the node is full, and the client already has its share
   */
  open(client: ReaderClient): StreamReader {
    const { readersMax, metrics } = this.#options;
    const { owner, port, connection } = client;
    port.admitConnection(connection, owner);
    if (this.#readers.size >= readersMax) this.#shares.findVictimFor(owner)?.end();
    if (this.#readers.size >= readersMax) {
      const bound = `a node serves at most ${readersMax} readers of streams (streams.max-readers)`;
      const text = `${bound}, and this one has its share`;
      throw new IngressError("TOO_MANY_REQUESTS", text, ["retry-after", "1"]);
    }
    const reader = new StreamReader(this, client);
    this.#readers.add(reader);
    this.#shares.add(reader, owner);
    port.add(reader);
    metrics.onReaders(1);
    // If the node is stopping, end the reader at once. It still gets its first page.
    if (this.#isClosed) reader.end();
    return reader;
  }

  /** Ends all responses, so that their clients resume at another node. */
  dismiss({ isFinal }: { readonly isFinal: boolean }): void {
    this.#isClosed ||= isFinal;
    for (const reader of this.#readers) reader.end();
  }

  join(followed: FollowedStream): StreamFeed {
    const key = keyOf(followed);
    const feed = this.#feeds.get(key) ?? new StreamFeed(this.#options, followed);
    this.#feeds.set(key, feed);
    if (feed.members++ === 0) this.#options.metrics.onFeeds(1);
    return feed;
  }

  leave(reader: StreamReader, followed: FollowedStream | undefined): void {
    const { metrics } = this.#options;
    this.#readers.delete(reader);
    this.#shares.remove(reader);
    reader.client.port.remove(reader);
    metrics.onReaders(-1);
    const key = followed === undefined ? "" : keyOf(followed);
    const feed = this.#feeds.get(key);
    if (feed === undefined || --feed.members > 0) return;
    this.#feeds.delete(key);
    feed.close();
    metrics.onFeeds(-1);
  }
}

function keyOf({ address, view, born }: FollowedStream): string {
  return `${view} ${born} ${formatStreamAddress(address)}`;
}
