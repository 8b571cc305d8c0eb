/** What handlers see of streams. The SDK's types are described by their shape, not imported. */

interface Serde<T> {
  readonly contentType?: string;
  serialize(value: T): Uint8Array;
  deserialize(bytes: Uint8Array): T;
}

/** As in the SDK: milliseconds, or parts of a duration. */
type Duration =
  | number
  | { days?: number; hours?: number; minutes?: number; seconds?: number; milliseconds?: number };

/** The retry options of the SDK's `run`. */
export interface StepRetries {
  readonly maxRetryAttempts?: number;
  readonly maxRetryDuration?: Duration;
  readonly initialRetryInterval?: Duration;
  readonly maxRetryInterval?: Duration;
  readonly retryIntervalFactor?: number;
}

/** The part of a handler's context that streams use. Every context of the SDK has it. */
export interface StreamContext {
  request(): { readonly attemptCompletedSignal: AbortSignal };
  genericCall<Input, Output>(call: {
    service: string;
    key: string;
    method: string;
    parameter: Input;
    inputSerde: Serde<Input>;
    outputSerde: Serde<Output>;
  }): Promise<Output>;
  run<T>(
    name: string,
    action: () => Promise<T>,
    options: StepRetries & { serde?: Serde<T> },
  ): Promise<T>;
}

export interface StreamOptions {
  /** Where this process reaches Stet's ingress, or its port for streams. Only `run` needs it. */
  readonly url?: string | undefined;
}

/** One run of a step writes to this. */
export interface Draft<Message> {
  /**
   * Queues a message, which readers get a moment later and in this order.
   *
   * @throws Error if this run has ended, or 16 MiB already wait for Stet
   */
  readonly append: (message: Message) => void;
  /** Resolves when Stet has all queued messages. Only sources faster than Stet need it. */
  readonly flush: () => Promise<void>;
  /** Aborts when the result of this run is no longer needed. Give it to the model's request. */
  readonly signal: AbortSignal;
}

export interface StreamedStepOptions extends StepRetries {
  /** Further members of each reset, such as `{ type: "reset-step" }` for the AI SDK. */
  readonly reset?: Readonly<Record<string, unknown>>;
  /** If the step is cancelled or fails for good, the messages of its last run stay. */
  readonly keep?: boolean;
}

/** Durations are texts such as `90m` or `7d`. */
export interface StreamSettings {
  /** The stream expires when nobody has used it for this long. */
  readonly ttl?: string;
  readonly expires_at?: string;
  /** Stet trims older messages beyond this size. */
  readonly max_bytes?: number;
  /** The end of this invocation closes the stream, however it ends. */
  readonly close_with_caller?: boolean;
}

export interface StreamEnd {
  readonly offset: string;
  readonly closed: boolean;
}

export interface StreamPage<Message> extends StreamEnd {
  readonly messages: Message[];
}

export interface SharedStream {
  /** With the token. Put the public address of Stet before it. */
  readonly path: string;
  readonly token: string;
  readonly expires_at: string;
}

/** A stream, for one handler. What Stet refuses is a terminal error of the SDK. */
export interface HandlerStream<Message> {
  /**
   * Runs a step whose messages readers get at once. If the step runs again, Stet takes back those
   * of the earlier run. Its result is recorded as JSON. Await it before you await anything else.
   */
  run<T>(
    name: string,
    action: (draft: Draft<Message>) => Promise<T>,
    options?: StreamedStepOptions,
  ): Promise<T>;
  /** Appends messages exactly once. Each call is an entry of the journal. */
  append(...messages: Message[]): Promise<StreamEnd>;
  /** Creates the stream, or changes its settings. */
  create(settings?: StreamSettings): Promise<StreamEnd>;
  close(): Promise<StreamEnd>;
  delete(): Promise<void>;
  /** The committed messages after an offset, or from the start. It waits if there are none yet. */
  read(offset?: string): Promise<StreamPage<Message>>;
  /** A path for a browser. By default it may read, for an hour. */
  share(grant?: {
    readonly access?: "read" | "append";
    readonly expires_in?: string;
  }): Promise<SharedStream>;
}
