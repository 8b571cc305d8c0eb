/** The calls that a plan has, and what clients and handlers note about them during a run. */
import type { InvocationId } from "#core/model/index";

/** One call as planned. Features change it until the plan is complete. */
export interface Job {
  readonly name: string;
  /** The features that have shaped it; the handler takes their steps. */
  readonly features: Set<string>;
  /** The metadata of its handler, by a word that becomes a part of that handler's name. */
  readonly metadata: Map<string, Readonly<Record<string, string>>>;
  tenant: string;
  isScoped: boolean;
  /** The end user who calls. Without one, the backend calls. */
  user?: string;
  limitKey?: string;
  /** With a key, it calls the object `Carts`, and else the service `Jobs`. */
  key?: string;
  idempotencyKey: string;
  /** The path of its handler's `stet.limit`, with `{tenant}` in place of the tenant. */
  limit?: string;
  /** The paths of its permits, in the same form and in the order in which it takes them. */
  permits: string[];
  group?: GroupMode;
  priority?: number;
  /** It reserves these of a tenant's budget, and uses half of them. */
  tokens: number;
  /** It reserves these of a rate, and uses half of them. */
  words: number;
  /** It reserves `RESERVED_CREDITS`, and uses these. */
  credits: number;
  /** When its client calls, from the beginning of the traffic. */
  startMs: number;
  mode: "call" | "send";
  delayMs: number;
  takesMs: number;
  sleepMs: number;
  /** Its handler suspends only when the server asks for that. */
  isPatient: boolean;
  /** An `outage` lasts until the limits are lifted. With `cut`, connections break after outputs. */
  failure?: "sometimes" | "outage" | "terminal" | "cut";
  /** After a cancellation, its handler sleeps for `LONG_MS`. */
  lingers: boolean;
  child?: Job;
  /** How its handler opens the writer of a stream, and how it ends that writer. */
  writer?: { readonly keeps: boolean; readonly ending: "commit" | "abandon" | "leave" };
  /** The bytes of its values, beside those that every call has. */
  sizes?: Readonly<Record<"input" | "state" | "result" | "message", number>>;
}

export type GroupMode = "debounce" | "batch" | "join" | "refuse" | "replace" | "next";

/** What the outside knows of a job. */
export interface Call {
  readonly job: Job;
  readonly parent?: Call | undefined;
  id?: InvocationId | undefined;
  outcome?: Outcome | undefined;
  /** A client waits for its outcome. */
  isAwaited?: boolean;
  /** When its client has first sent it over HTTP. */
  sentMs?: number;
  /** When an attempt has first reached its handler. */
  startedMs?: number;
  /** Attempts that have reached its handler. */
  attempts: number;
  /** The invocation that has last come to the end of its handler. */
  finishedAs?: InvocationId;
  /** Its handler has cut so many connections after its output. */
  cuts?: number;
  /** The path of its last attempt's request, which names the deployment. */
  lastPath?: string;
  /** Its handler has begun a sleep of `LONG_MS`. */
  isAsleep?: boolean;
  /** An operator has asked for these, whatever the answer was. */
  readonly operations: Set<Operation>;
  /** The present cluster has acknowledged a cancellation. */
  isCancelled?: boolean;
  /** The signed link that its handler waits for. */
  link?: string;
  /** When the link is used: while the handler waits for it, or between two such waits. */
  linkMoment?: "wait" | "sleep" | "step";
}

export type Operation = "cancel" | "kill" | "pause" | "resume" | "restart-as-new";

export interface Outcome {
  readonly status: number;
  readonly text: string;
}

/** Longer than any run, also than one whose clocks leap to the next day. */
export const LONG_MS = 12 * 3_600_000;
/** More than all calls of a run use, so a budget tells unsettled reservations from settled ones. */
export const RESERVED_CREDITS = 1_000_000;
/** The limit that all tenants share, by `stet.limit` and by permits. */
export const MODEL = "model/{tenant}";
/** Every input has it, and no name does: where it can be read, contents are not encrypted. */
export const MARK = "hush-hush";
const TEXT_PART_BYTES = 1_000;

export function jobOf(name: string, more: Partial<Job> = {}): Job {
  return {
    ...{ name, idempotencyKey: name, features: new Set(), metadata: new Map(), permits: [] },
    ...{ tenant: "fresh", isScoped: false, tokens: 100, words: 2, credits: 1 },
    ...{ startMs: 0, mode: "send", delayMs: 0, takesMs: 1, sleepMs: 0 },
    ...{ isPatient: true, lingers: false },
    ...more,
  };
}

/** Gives a job the handler whose `stet.limit` is `MODEL`. */
export function underModel(job: Job): Job {
  job.limit = MODEL;
  job.metadata.set("model", {
    "stet.limit": "model/{$.tenant}",
    "stet.cost": `credits=${RESERVED_CREDITS}, tokens={$.tokens}, words={$.words}`,
    "stet.used": "credits={$.credits}, tokens={$.tokens}, words={$.words}",
  });
  return job;
}

/** Gives a job a handler whose `stet.limit` has that first part, and no cost. */
export function underLimit(first: string, job: Job): Job {
  job.limit = `${first}/{tenant}`;
  job.metadata.set(first, { "stet.limit": `${first}/{$.tenant}` });
  return job;
}

export function targetOf({ key, metadata, isScoped, tenant }: Job) {
  return {
    service: key === undefined ? "Jobs" : "Carts",
    handler: ["run", ...metadata.keys()].join("_"),
    // Tenants with scopes use the same keys.
    ...(key !== undefined && { key: isScoped ? key : `${tenant}-${key}` }),
    scope: isScoped ? tenant : undefined,
  };
}

/** `Service/handler` or `Service/key/handler`. */
export function routeOf(job: Job): string {
  const { service, key, handler } = targetOf(job);
  return [service, ...(key === undefined ? [] : [key]), handler].join("/");
}

export function inputOf({ name, tenant, tokens, words, group, sizes }: Job): object {
  const text = sizes && textOf(name, sizes.input);
  const input = { name, tenant, tokens, words, note: MARK, ...(text && { text }) };
  return group === "batch" ? [input] : input;
}

/** A text of that size. Each part has the name and its own position, so no part can stand in. */
export function textOf(name: string, bytes: number): string {
  const partOf = (_: unknown, at: number) => `${name} ${at}`.padEnd(TEXT_PART_BYTES, ".");
  const length = Math.ceil(bytes / TEXT_PART_BYTES);
  return Array.from({ length }, partOf).join("").slice(0, bytes);
}

/** What a job has used, which is also its result. */
export function resultOf({ name, tokens, words, credits }: Job) {
  return { name, tokens: tokens / 2, words: words / 2, credits };
}

/** Fills the tenant and the handler into the path of a limit. */
export function pathOf(job: Job, limit: string): string {
  const { service, handler } = targetOf(job);
  return limit.replace("{tenant}", job.tenant).replace("{handler}", `${service}/${handler}`);
}

/** The limits in which each attempt of a job has a slot. */
export function slotsOf(job: Job): string[] {
  const scope = job.limitKey === undefined ? job.tenant : `${job.tenant}/${job.limitKey}`;
  return [...(job.isScoped ? [scope] : []), ...(job.limit ? [pathOf(job, job.limit)] : [])];
}

/** Names the object of a job; undefined for a call of a plain service. */
export function objectOf(job: Job): string | undefined {
  const { scope = "", key } = targetOf(job);
  return key && `${scope}:${key}`;
}

/** Whether two jobs are the same, or may get each other's results. */
export function areMates(one: Job, other: Job): boolean {
  if (one.group === undefined || one.tenant !== other.tenant) return one === other;
  // End users share a run only within an object. A refusal gives nothing of another's call away.
  if (one.user !== other.user && one.key === undefined && one.group !== "refuse") return false;
  return one.isScoped === other.isScoped && routeOf(one) === routeOf(other);
}

export function usesModel({ limit, permits }: Job): boolean {
  return limit === MODEL || permits.includes(MODEL);
}
