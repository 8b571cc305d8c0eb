/** What tests are given and say; nothing here leads into the server. */
import type { createEndpointHandler } from "@restatedev/restate-sdk";

/** What the SDK is told of services. */
export type EndpointOptions = Parameters<typeof createEndpointHandler>[0];

/** Settings by their names in the environment, such as `STET_LOG_FILTER`. */
export type TestSettings = Readonly<Record<string, string>>;

/** Ports of this machine; free ones where they are left out. */
export interface TestPortNumbers {
  readonly ingress?: number;
  readonly admin?: number;
}

/** What a `RestateContainer` has been told. */
export interface ContainerSetup {
  readonly settings: TestSettings;
  /** Where the server's log goes, if the suite reads it. */
  readonly log: { write(line: string): unknown } | undefined;
}

/** The limits of a rule, with the names that they have in a file of rules. */
export interface TestRule {
  readonly concurrency?: number;
  /** Such as `500/1m` or `200000tokens/1m`. */
  readonly rates?: readonly string[];
  readonly burst?: readonly string[];
  /** Such as `5000000tokens/1d`. */
  readonly budgets?: readonly string[];
  readonly time_zone?: string;
  readonly weight?: number;
  readonly max_waiting?: number;
  readonly drop?: "newest" | "oldest";
  readonly max_wait?: string;
  readonly when_spent?: "wait" | "refuse";
  readonly hold?: "running" | "until-end";
  readonly back_off_on?: readonly string[];
}

/** Rules by their patterns, such as `{ "openai/*": { rates: ["500/1m"] } }`. */
export type TestRules = Readonly<Record<string, TestRule>>;

export interface TestServerOptions extends Omit<EndpointOptions, "services"> {
  /** Services, objects and workflows of the SDK, which run in this process. */
  readonly services?: EndpointOptions["services"];
  /** Addresses of services that run elsewhere. */
  readonly deployments?: readonly string[];
  /** Runs a handler anew after each wait, from its journal: what is not deterministic fails. */
  readonly alwaysReplay?: boolean;
  /** The first failure of a handler is the result of its call. */
  readonly disableRetries?: boolean;
  /** Decides which messages of handlers are lost or late; `everyCrash` tries all of them. */
  readonly fates?: Fates;
  /**
   * A handler that is silent for this long, in real time, counts as hanging, and time passes
   * without it. By default that is 2 s if it or its caller has a timeout and the process waits for
   * no timer or connection, and otherwise never.
   */
  readonly hangsAfter?: Span;
  /** Rules of flow control that hold from the start. */
  readonly rules?: TestRules;
  readonly settings?: TestSettings;
  readonly ports?: TestPortNumbers;
  /** Settings in the way of suites that were written for a container. */
  readonly container?: () => ContainerSetup;
  /** Accepted for such suites; everything is in memory anyway. */
  readonly storage?: "disk" | "memory";
  /** Accepted for such suites; services are reached without a network. */
  readonly serviceEndpointAccess?: "testcontainers" | "docker-host";
}

/** A length of time: parts of it, milliseconds, or a text such as `30d` or `1h 30m`. */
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

/** The time of a test server: it runs as usual, stands still, or jumps ahead. */
export interface TimeControl {
  /** What handlers see in `Date`. */
  now(): Date;
  /** Lets time stand still until `run`, but for `advance`. */
  stop(): void;
  run(): void;
  /**
   * Lets time pass, from one timer to the next: each sleep, delayed call, retry, schedule and
   * expiry takes place at its own moment, and has done what it can when this resolves.
   *
   * @param span how much; `next-timer` goes as far as the next of them
   * @returns what time it is then
   * @throws Error if a handler goes on for more than 30 s, and does not count as hanging
   */
  advance(span: Span | "next-timer"): Promise<Date>;
  /** Resolves when no handler does anything: all have ended, hang, or wait for something. */
  settle(): Promise<void>;
}

/** Turns values into bytes and back, as the SDK does. */
export interface Serde<T> {
  serialize(value: T): Uint8Array;
  deserialize(bytes: Uint8Array): T;
}

/** Which of the objects with the same key is meant. */
export interface ScopeOption {
  /** The scope, such as that of a tenant; null for the object outside all scopes. */
  readonly scope?: string | null;
}

/** State whose type a test has not named: each call may name the type of its values. */
export type UntypedState = Record<string, unknown>;

/** What the type of the state says, or else what the call does. */
type Typed<TState, TOfState, TOfCall> = string extends keyof TState
  ? unknown extends TState[keyof TState]
    ? TOfCall
    : TOfState
  : TOfState;

/** The state of one object or workflow, for a test to read and write; values are JSON. */
export interface StateProxy<TState extends object = UntypedState> {
  get<TValue, TKey extends keyof TState & string = keyof TState & string>(
    name: TKey,
    serde?: Serde<Typed<TState, TState[TKey], TValue>>,
  ): Promise<Typed<TState, TState[TKey], TValue> | null>;
  getAll<TValues extends object = UntypedState>(
    serde?: Serde<unknown>,
  ): Promise<Typed<TState, TState, TValues>>;
  /** Changes one value; it waits for a handler that runs for this key. */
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

/** Which objects a test asks for. */
export interface ObjectQuery {
  /** Left out: the objects without a scope. */
  readonly scope?: string | undefined;
  /** By field: a value, or conditions such as `{ gte: 10 }`. */
  readonly where?: Readonly<Record<string, IndexValue | Readonly<Record<string, IndexValue>>>>;
  /** A field or `key`, with `-` before it for a descending order. */
  readonly sort?: string;
}

/** An object with the values of its index. */
export interface IndexedObject {
  readonly scope: string | null;
  readonly key: string;
  readonly values: Readonly<Record<string, IndexValue>>;
}

/** A message that a handler has sent. */
export interface HandlerMessage {
  /** For people, such as `the result of the step "charge" of Payments/pay`. */
  readonly text: string;
  /** Something is lost with it: the handler has begun a step, or ended one. */
  readonly isStep: boolean;
  /** Why the handler gives up, if it does, with the code that the protocol has for that. */
  readonly failure: { readonly code: number; readonly message: string } | undefined;
}

/** What happens to a message of a handler on its way to the server. */
export type Fate = "arrives" | "is-late" | "is-lost";

/** Decides about each message; called in the order in which they arrive. */
export type Fates = (message: HandlerMessage) => Fate;
