/** The admin API's types for streams. */

export interface ListedStream {
  /** `name`, or `@scope/name`. */
  readonly stream: string;
  readonly scope: string | null;
  readonly name: string;
  readonly content_type: string;
  /** The stream's state. `writing` means that a handler's step is currently writing to it. */
  readonly state: "open" | "writing" | "closed";
  /**
   * The number of stored messages. Like `bytes`, it includes uncommitted messages that were
   * discarded, and the reset markers that tell readers to drop them.
   */
  readonly messages: number;
  readonly bytes: number;
  /**
   * The number of handler reads that are waiting for a message. Their invocations may have ended
   * since.
   */
  readonly waiting: number;
  readonly created_at: string;
  /**
   * The time of the last append or change. For a stream with a TTL, a read that extended the TTL
   * counts too.
   */
  readonly used_at: string;
  /** The time at which the stream expires, unless it is used before then. */
  readonly expires_at: string;
}

/** `GET /stet/streams?scope=&prefix=&after=&limit=` */
export interface StreamList {
  readonly streams: readonly ListedStream[];
  readonly next_page: string | null;
}

/** `GET /stet/streams/by-name/{stream}`. Ids of invocations that the token may not see are null. */
export interface StreamDetails extends ListedStream {
  readonly first_offset: string;
  readonly next_offset: string;
  readonly ttl_ms: number | null;
  /** Above this size, the oldest messages are trimmed. */
  readonly max_bytes: number | null;
  readonly writer: {
    readonly invocation: string | null;
    /**
     * The number of messages that the writing step has appended but not committed. Null until the
     * step has begun writing.
     */
    readonly draft_messages: number | null;
  } | null;
  /** The invocation whose end closes the stream. */
  readonly closes_with: string | null;
  /** The first few invocations that are waiting for a message. */
  readonly waiting_invocations: readonly string[];
}

export interface StreamMessageView {
  /** The message as text. In a JSON stream, this is its JSON as stored. */
  readonly text?: string;
  /** Replaces `text` if the message is not valid UTF-8. */
  readonly base64?: string;
  /** Set only for a reset message, which tells readers to discard this many preceding messages. */
  readonly drop?: number;
}

/** `GET /stet/streams/by-name/{stream}/messages?offset=&last=&view=&wait=` */
export interface StreamMessagePage {
  readonly is_json: boolean;
  /**
   * True if this page starts at the very beginning of the stream: nothing was ever appended before
   * it.
   */
  readonly is_first: boolean;
  readonly messages: readonly StreamMessageView[];
  readonly next_offset: string;
  /** No later messages exist at the moment. */
  readonly is_up_to_date: boolean;
  /** The stream is closed, and this page has reached its end. */
  readonly is_at_end: boolean;
}
