/** What the admin API says of streams. */

export interface ListedStream {
  /** `name`, or `@scope/name`. */
  readonly stream: string;
  readonly scope: string | null;
  readonly name: string;
  readonly content_type: string;
  /** `writing`: a step has an open writer. */
  readonly state: "open" | "writing" | "closed";
  /** These two count what is stored, so also discarded drafts and resets. */
  readonly messages: number;
  readonly bytes: number;
  /** Reads of handlers that wait for a message. Their invocations may have ended since. */
  readonly waiting: number;
  readonly created_at: string;
  /** The last append or change; with a TTL, also the last read that was noted. */
  readonly used_at: string;
  /** Unless it is used before. */
  readonly expires_at: string;
}

/** `GET /stet/streams?scope=&prefix=&after=&limit=` */
export interface StreamList {
  readonly streams: readonly ListedStream[];
  readonly next_page: string | null;
}

/** `GET /stet/streams/by-name/{stream}`. Invocations outside the limits of a token are null. */
export interface StreamDetails extends ListedStream {
  readonly first_offset: string;
  readonly next_offset: string;
  readonly ttl_ms: number | null;
  /** Beyond it, the oldest messages are trimmed. */
  readonly max_bytes: number | null;
  readonly writer: {
    readonly invocation: string | null;
    /** Null until a run of the step has begun a draft. */
    readonly draft_messages: number | null;
  } | null;
  /** The invocation whose end closes the stream. */
  readonly closes_with: string | null;
  /** The first few of those that wait. */
  readonly waiting_invocations: readonly string[];
}

export interface ShownMessage {
  /** In a JSON stream, the message as it is written there. */
  readonly text?: string;
  /** In place of `text`, for bytes that are no UTF-8. */
  readonly base64?: string;
  /** Only of a reset: how many messages before it are discarded. */
  readonly drop?: number;
}

/** `GET /stet/streams/by-name/{stream}/messages?offset=&last=&view=&wait=` */
export interface StreamMessagePage {
  readonly is_json: boolean;
  /** False if something was ever appended before this page. */
  readonly is_first: boolean;
  readonly messages: readonly ShownMessage[];
  readonly next_offset: string;
  /** Nothing follows now. */
  readonly is_up_to_date: boolean;
  /** Nothing ever will, since the stream is closed. */
  readonly is_at_end: boolean;
}
