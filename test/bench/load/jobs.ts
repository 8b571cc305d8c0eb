/** What the load generator can be asked to do, and what it reports. */

/** Keys of the counter workload. */
export const COUNTER_KEYS = 10_000;

/** The chat workload has eight chats for each of its clients. */
export const CHATS = 256;

export const REAL_WORKLOADS = ["order", "chat", "document"] as const;

/** These calls have payloads of real sizes, and the generator checks each answer. */
export interface RealRequests {
  readonly kind: "real";
  readonly workload: (typeof REAL_WORKLOADS)[number] | "large-document";
  readonly isIncompressible: boolean;
  /** Names the server, whose chats the generator follows from job to job. */
  readonly ledger: string;
}

export interface NextRequest {
  readonly bytes: Buffer;
  /** Undefined if the request may go to any port. */
  readonly portIndex?: number | undefined;
  /** Takes the body of a successful answer, and returns what is wrong with it. */
  readonly findError?: (answer: string) => string | undefined;
  readonly onAnswered?: () => void;
}

/** Which requests to send. */
export type Requests =
  | RealRequests
  /** The same call again and again. */
  | { readonly kind: "call"; readonly path: string; readonly body: string }
  /** Calls without input, each to a random one of these paths. */
  | { readonly kind: "spread"; readonly paths: readonly string[] }
  /** Each request comes from a random one of the parts. */
  | { readonly kind: "mix"; readonly parts: readonly Requests[] }
  /** A random key of the counter; `ledger` names the counts to compare with later. */
  | {
      readonly kind: "count";
      readonly ledger: string;
      /** By key, the index of the job's port to which its calls go. */
      readonly portIndexes?: readonly number[];
    }
  /** Sends that are due at one moment, in milliseconds since 1970. */
  | { readonly kind: "send"; readonly path: string; readonly dueMs: number };

/** Keeps `clients` connections busy. */
export interface Job {
  readonly kind: "job";
  /** Ingresses, over which the clients are spread. */
  readonly ports: readonly number[];
  /** Processes whose CPU time is measured. */
  readonly serverPids: readonly number[];
  readonly clients: number;
  readonly requests: Requests;
  /** Time before measuring begins. */
  readonly warmupMs: number;
  /** Ends after this time, or after `total` answers. */
  readonly durationMs: number;
  readonly total?: number;
  /** Measures until the requests that are under way at the end have their answers. */
  readonly countsDrain?: boolean;
  /** Least time between two requests of a client. */
  readonly everyMs?: number;
}

/** Compares some of the counters on the server with the ledger. */
export interface CheckJob {
  readonly kind: "check";
  readonly port: number;
  readonly ledger: string;
}

/** Opens the connections for calls and sends to one handler, over HTTP/1.1 and HTTP/2. */
export interface MixedJob {
  readonly kind: "mixed";
  readonly ports: readonly number[];
  readonly path: string;
  /** A closed loop, or an open one. */
  readonly pace: { readonly clients: number } | { readonly perSecond: number };
  readonly durationMs: number;
}

/** Runs the mixed job whose connections are open. */
export interface StartJob {
  readonly kind: "start";
}

export interface Traffic {
  readonly requests: RealRequests;
  readonly perSecond: number;
  /** Without this, the calls come at random times. */
  readonly isEven?: boolean;
}

/** Sends calls at fixed rates, without waiting for earlier answers. */
export interface PacedJob {
  readonly kind: "paced";
  readonly ports: readonly number[];
  readonly measured: Traffic;
  readonly beside: readonly Traffic[];
  readonly durationMs: number;
}

export interface PacedResult extends Pick<JobResult, "errors" | "firstError"> {
  readonly latenciesMs: readonly number[];
}

export type AnyJob = Job | PacedJob | CheckJob | MixedJob | StartJob;

interface Answers {
  readonly count: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

export interface MixedResult {
  readonly accepted: Answers;
  /** With status 429. */
  readonly refused: Answers;
  /** Those of them without `Retry-After`. */
  readonly refusedWithoutAdvice: number;
  /** Requests that were due while all connections waited for answers. */
  readonly unsent: number;
  readonly errors: number;
  readonly firstError: string | undefined;
}

/** Result of a job: what was answered while it measured. */
export interface JobResult {
  readonly answers: number;
  /** All requests of the job, also those before and after the measured time. */
  readonly sent: number;
  readonly errors: number;
  readonly firstError: string | undefined;
  readonly seconds: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly serverCpuMs: number;
}

/** Result of a comparison: keys that differ, in words. */
export interface CheckResult {
  readonly differences: readonly string[];
}

export type AnyResult = JobResult | PacedResult | CheckResult | MixedResult | undefined;

/** Told by the generator to whoever started it. */
export type GeneratorReport =
  | { readonly kind: "ready" }
  | { readonly kind: "result"; readonly result: AnyResult }
  | { readonly kind: "failed"; readonly message: string };
