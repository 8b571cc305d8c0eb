/**
 * The types of the stream API for handlers. The SDK's types are declared structurally, not
 * imported.
 */
import type { Operation } from "./operation.ts";

export interface Serde<T> {
  readonly contentType?: string;
  serialize(value: T): Uint8Array;
  deserialize(bytes: Uint8Array): T;
}

/** A duration as the SDK takes it: milliseconds, or an object with parts. */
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

/**
 * Runs an action as a step, with the retries that the step has. The action gets the number of its
 * failures that the journal has.
 */
export type RunStep = <T>(
  name: string,
  action: (failures: number) => Promise<T>,
  serde: Serde<T>,
) => Operation<T>;

/** What the action of a step gets. It always has all members, but a test's stand-in need not. */
export interface StepRun {
  /** Aborts when the result of this run is no longer needed. Pass it to your request. */
  readonly signal: AbortSignal;
  /**
   * Tells Stet that the step still works, which starts its timeouts anew. Call it as often as you
   * make progress: it sends at most one request in two seconds, and neither waits nor throws.
   */
  readonly heartbeat?: () => void;
  /** 1 at first, and higher in a retry. Only the step may use it, since a replay has another. */
  readonly attempt?: number;
}

/** The part of a handler's context that streams use. Every context of the SDK has it. */
export interface StreamContext {
  readonly console?: { warn(message: string): void };
  request(): {
    readonly attemptCompletedSignal: AbortSignal;
    readonly attemptHeaders?: ReadonlyMap<string, string | string[] | undefined>;
  };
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
  /**
   * The URL at which `run` reaches Stet's ingress, or its port for streams. It defaults to the
   * variable `STET_INGRESS_URL`, and then to the address that Stet sends with each attempt.
   */
  readonly url?: string | undefined;
}

/** The draft to which one run of a step writes its messages. */
export interface Draft<Message> extends StepRun {
  /**
   * Queues a message. It is sent within 100 ms, in order, together with its neighbours, and counts
   * as a heartbeat.
   *
   * @throws Error if this run has ended, or if 16 MiB are already queued
   */
  readonly append: (message: Message) => void;
  /**
   * Sends the queued messages at once, and resolves when Stet has them. Await it only if you
   * produce faster than Stet accepts, since a request for each token is costly.
   */
  readonly flush: () => Promise<void>;
}

export interface StreamedStepOptions extends StepRetries {
  /**
   * Extra JSON members for the reset messages that retract a failed run's output, such as `{ type:
   * "reset-step" }` for the AI SDK.
   */
  readonly reset?: Readonly<Record<string, unknown>>;
  /** Keeps the messages of the step's last run if the step is cancelled or fails terminally. */
  readonly keep?: boolean;
}

/** The settings of a stream. Durations are strings such as `90m` or `7d`. */
export interface StreamSettings {
  /** The stream expires when it has not been used for this long. */
  readonly ttl?: string;
  readonly expires_at?: string;
  /** Stet trims older messages beyond this size. */
  readonly max_bytes?: number;
  /** Closes the stream when this invocation ends, whatever its outcome. */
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
  /** The stream's path, including the token. Prefix it with Stet's public address. */
  readonly path: string;
  readonly token: string;
  readonly expires_at: string;
}

/**
 * A handler's access to one stream. If Stet refuses an operation, it throws the SDK's terminal
 * error.
 */
export interface HandlerStream<Message> {
  /**
   * Runs a step whose messages readers receive immediately. If the step runs again, Stet retracts
   * the messages of the earlier run. The step's result is recorded as JSON. Await it before you
   * await anything else.
   */
  run<T>(
    name: string,
    action: (draft: Required<Draft<Message>>) => Promise<T>,
    options?: StreamedStepOptions,
  ): Promise<T>;
  /** Appends messages exactly once. Each call is an entry of the journal. */
  append(...messages: Message[]): Promise<StreamEnd>;
  /** Creates the stream, or changes its settings. */
  create(settings?: StreamSettings): Promise<StreamEnd>;
  close(): Promise<StreamEnd>;
  delete(): Promise<void>;
  /**
   * Returns the committed messages after an offset, or from the start. Waits if there are none yet,
   * but may return an empty page after a long wait.
   */
  read(offset?: string): Promise<StreamPage<Message>>;
  /**
   * Creates a path with a token for a browser. By default, the token allows reading for one hour.
   */
  share(grant?: {
    readonly access?: "read" | "append";
    readonly expires_in?: string;
  }): Promise<SharedStream>;
}
