/** The public types of `stet/testing`. This file imports nothing from the server. */
import type { createEndpointHandler } from "@restatedev/restate-sdk";
import type { TestRules } from "#libraries/test-client/rules";

export type { TestRule, TestRules } from "#libraries/test-client/rules";

/** The options of the SDK's endpoint. */
export type EndpointOptions = Parameters<typeof createEndpointHandler>[0];

/** Server settings by the names of their environment variables, such as `STET_LOG_FILTER`. */
export type TestSettings = Readonly<Record<string, string>>;

/** The local ports to listen on. A free port is chosen for each one that is omitted. */
export interface TestPortNumbers {
  readonly ingress?: number;
  readonly admin?: number;
}

/** The configuration that a `RestateContainer` has collected. */
export interface ContainerSetup {
  readonly settings: TestSettings;
  /** The destination of the server's log, if the suite reads it. */
  readonly log: { write(line: string): unknown } | undefined;
}

export interface TestServerOptions extends Omit<EndpointOptions, "services"> {
  /** Services, objects and workflows of the SDK, which run in this process. */
  readonly services?: EndpointOptions["services"];
  /** The addresses of services that run in other processes. */
  readonly deployments?: readonly string[];
  /** Replays a handler from its journal after each wait, so that nondeterministic code fails. */
  readonly alwaysReplay?: boolean;
  /** Makes the first failure of a handler the result of its call. */
  readonly disableRetries?: boolean;
  /**
   * Decides for each message of a handler whether it arrives, is late or is lost. See also
   * `everyCrash`.
   */
  readonly fates?: Fates;
  /**
   * The real time after which a silent handler counts as hanging, so that the server's time
   * advances without waiting for it. If unset, a handler counts as hanging after 2 s, but only if
   * it or its caller has a timeout and the process has no pending timer or connection.
   */
  readonly hangsAfter?: Span;
  /** Flow-control rules that apply from the start. They win over those of the code and the file. */
  readonly rules?: TestRules;
  /** The path of a rules file, such as `rules.toml`. Its rules win over those of the code. */
  readonly rulesFile?: string | undefined;
  readonly settings?: TestSettings;
  readonly ports?: TestPortNumbers;
  /**
   * Supplies settings through a `RestateContainer`, for suites that were written for
   * Testcontainers.
   */
  readonly container?: () => ContainerSetup;
  /**
   * Ignored, since everything is in memory. Accepted for suites that were written for
   * Testcontainers.
   */
  readonly storage?: "disk" | "memory";
  /** Ignored, since services are reached without a network. Accepted for Testcontainers suites. */
  readonly serviceEndpointAccess?: "testcontainers" | "docker-host";
}

/** A duration: milliseconds, a string such as `30d` or `1h 30m`, or an object with parts. */
export type Span =
  | number
  | string
  | {
      readonly days?: number;
      readonly hours?: number;
      readonly minutes?: number;
      readonly seconds?: number;
      readonly milliseconds?: number;
    };

/** Controls the clock of a test server, which can run normally, stop, or jump ahead. */
export interface TimeControl {
  /** Returns the time that handlers see in `Date`. */
  now(): Date;
  /** Stops the clock until `run` is called. Only `advance` moves it meanwhile. */
  stop(): void;
  run(): void;
  /**
   * Advances the clock from one timer to the next. Each sleep, delayed call, retry, schedule and
   * expiry fires at its own time, and handlers have run as far as they can when this resolves.
   *
   * @param span the duration to advance by, or `next-timer` to advance to the next timer
   * @returns the new time
   * @throws Error if a handler keeps running for more than 30 s, and does not count as hanging
   */
  advance(span: Span | "next-timer"): Promise<Date>;
  /**
   * Resolves when no handler is running: all have ended, are hanging, or are waiting for something.
   */
  settle(): Promise<void>;
}

/** Serializes and deserializes values, like the SDK's `Serde`. */
export interface Serde<T> {
  serialize(value: T): Uint8Array;
  deserialize(bytes: Uint8Array): T;
}

/** Selects among objects that have the same key in different scopes. */
export interface ScopeOption {
  /** The scope, such as a tenant's, or null for the object outside all scopes. */
  readonly scope?: string | null;
}

/** The default type of state. With it, each call may specify the type of its own values. */
export type UntypedState = Record<string, unknown>;

/**
 * The type of a state value: the type that `TState` declares, or the method's type argument if the
 * state is untyped.
 */
type Typed<TState, TOfState, TOfCall> = string extends keyof TState
  ? unknown extends TState[keyof TState]
    ? TOfCall
    : TOfState
  : TOfState;

/** Lets a test read and write the state of one object or workflow. Values are JSON by default. */
export interface StateProxy<TState extends object = UntypedState> {
  get<TValue, TKey extends keyof TState & string = keyof TState & string>(
    name: TKey,
    serde?: Serde<Typed<TState, TState[TKey], TValue>>,
  ): Promise<Typed<TState, TState[TKey], TValue> | null>;
  getAll<TValues extends object = UntypedState>(
    serde?: Serde<unknown>,
  ): Promise<Typed<TState, TState, TValues>>;
  /** Sets one value. If a handler is running for this key, waits for it to end. */
  set<TValue, TKey extends keyof TState & string = keyof TState & string>(
    name: TKey,
    value: Typed<TState, TState[TKey], TValue>,
    serde?: Serde<Typed<TState, TState[TKey], TValue>>,
  ): Promise<void>;
  /** Replaces the whole state. */
  setAll<TValues extends object>(
    values: Typed<TState, TState, TValues>,
    serde?: Serde<unknown>,
  ): Promise<void>;
}

type IndexValue = string | number | boolean | null;

/** Selects and sorts the objects that a test lists. */
export interface ObjectQuery {
  /** The scope to list. Defaults to the objects without a scope. */
  readonly scope?: string | undefined;
  /** Conditions by field name: a value, or comparisons such as `{ gte: 10 }`. */
  readonly where?: Readonly<Record<string, IndexValue | Readonly<Record<string, IndexValue>>>>;
  /** The field to sort by, or `key`. Prefix it with `-` for descending order. */
  readonly sort?: string;
}

/** An object with its indexed values. */
export interface IndexedObject {
  readonly scope: string | null;
  readonly key: string;
  readonly values: Readonly<Record<string, IndexValue>>;
}

/** A message that a handler has sent. */
export interface HandlerMessage {
  /** A readable description, such as `the result of the step "charge" of Payments/pay`. */
  readonly text: string;
  /**
   * True if the message records progress: a journal command, the result of a step, or the end of
   * the handler.
   */
  readonly isStep: boolean;
  /** The error and its protocol code, if the message reports that the attempt has failed. */
  readonly failure: { readonly code: number; readonly message: string } | undefined;
}

/**
 * The fault to inject into a handler's message: none, a delay, or its loss together with the
 * connection.
 */
export type Fate = "arrives" | "is-late" | "is-lost";

/**
 * Decides whether each message of a handler arrives, is late or is lost. It is called in the order
 * in which the handlers' messages are received.
 */
export type Fates = (message: HandlerMessage) => Fate;
