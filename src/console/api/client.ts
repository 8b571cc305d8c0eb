/** Requests to the admin API of the node that serves the page. */

import { signal } from "@preact/signals";
import { parseJsonAround, printJson } from "#base/json-text";
import { joinSegments } from "#base/url-path";
import { doubtConnection, noteAnswer } from "../frame/connection.ts";
import { isCrowded } from "../frame/neighbours.ts";
import { API } from "../frame/place.ts";
import { firstRows } from "../model/first-rows.ts";

/** The server has refused, in its own words. */
export class Refusal extends Error {
  readonly status: number;
  /** As the manual lists it. */
  readonly code: string | undefined;

  constructor(status: number, message: string, code?: string) {
    super(message);
    this.status = status;
    this.code = code;
  }
}

/** The node wants to know who asks. */
export const needsToken = signal(false);

const UNAUTHENTICATED = 401;

/** The same question would get the same refusal again. */
export function isPointless(error: unknown): boolean {
  return error instanceof Refusal && error.status === 400;
}

/** The role of the person may not see this. */
export function isForbidden(error: unknown): boolean {
  return error instanceof Refusal && error.status === 403;
}

export interface RequestOptions {
  readonly method?: "GET" | "POST" | "PUT" | "PATCH" | "DELETE";
  readonly json?: unknown;
  /** Where a payload is in the answer, which stays `JsonText`: a path as of `parseJsonAround`. */
  readonly keeps?: readonly string[];
  readonly query?: Readonly<Record<string, string | undefined>>;
  readonly signal?: AbortSignal;
  readonly headers?: Readonly<Record<string, string>>;
}

const NOT_MODIFIED = 304;
/** Of a request without an answer. */
export const SILENCE = "This node does not answer. Trying again.";
/** What the server calls its answers. */
const names = new WeakMap<object, string>();

/**
 * Asks for JSON that changes; given an answer, waits for another one.
 *
 * @param known is returned again if nothing has changed for a while
 */
export async function requestLive<T extends object>(
  path: readonly string[],
  options: RequestOptions,
  known: T | undefined,
): Promise<T> {
  const name = known && names.get(known);
  // As the browser asks by itself: what it has asked for the start page is taken.
  const accept = { accept: "*/*" };
  const headers = name === undefined ? accept : { ...accept, "if-none-match": name };
  // What is in flight can be shown before the index is built.
  const wait = name === undefined ? "300ms" : isCrowded() ? "1s" : "30s";
  const query = { ...options.query, wait };
  const response = await send(path, { ...options, query, headers });
  if (known !== undefined && response.status === NOT_MODIFIED) return known;
  const value = (await response.json()) as T;
  const etag = response.headers.get("etag");
  if (etag !== null) names.set(value, etag);
  return value;
}

/**
 * Asks for JSON.
 *
 * @param path below the admin API, without a slash at the start; its parts are encoded
 * @throws Refusal with the server's sentence; Error if there is no answer
 */
export async function request<T>(
  path: readonly string[],
  options: RequestOptions = {},
): Promise<T> {
  const text = await (await send(path, options)).text();
  return (text === "" ? undefined : parseJsonAround(text, options.keeps)) as T;
}

/** Asks for a value as it is. */
export async function fetchBytes(path: readonly string[]): Promise<Uint8Array> {
  return new Uint8Array(await (await send(path, {})).arrayBuffer());
}

async function send(path: readonly string[], options: RequestOptions): Promise<Response> {
  const { method = "GET", json, signal } = options;
  const headers: Record<string, string> = { accept: "application/json", ...options.headers };
  // Also without a body: a page of another site could not send it, whatever a proxy does to `host`.
  if (method !== "GET") headers["content-type"] = "application/json";
  const body = json === undefined ? {} : { body: printJson(json) };
  // Going back in a browser would bring stored answers; the node forbids storing those that wait.
  const cache = options.query?.["wait"] === undefined ? "no-store" : "default";
  const init: RequestInit = { method, headers, cache, ...body, ...(signal ? { signal } : {}) };
  const response = await fetch(addressOf(path, options.query), init).catch((cause: unknown) => {
    if (signal?.aborted !== true) doubtConnection();
    throw new Error(SILENCE, { cause });
  });
  noteAnswer();
  if (response.ok || response.status === NOT_MODIFIED) return response;
  const sentence = sentenceOf(await response.text());
  if (response.status === UNAUTHENTICATED) needsToken.value = true;
  const code = response.headers.get("stet-error") ?? undefined;
  throw new Refusal(response.status, sentence ?? `The node answers ${response.status}`, code);
}

/** Address of a route, for requests and links to files. @throws PathSegmentError */
export function addressOf(path: readonly string[], query: RequestOptions["query"] = {}): string {
  const url = new URL(joinSegments(path), API);
  for (const [name, value] of Object.entries(query)) {
    if (value !== undefined) url.searchParams.set(name, value);
  }
  return url.href;
}

function sentenceOf(text: string): string | undefined {
  try {
    const { message } = JSON.parse(text) as { readonly message?: string };
    // Some have their code twice, as tools expect it.
    return message?.replace(/^(\[\w+\] )\1/, "$1");
  } catch {
    return text === "" ? undefined : text.slice(0, 1_000);
  }
}

/** A row of an answer; values that are null are left out. */
export type Row = Readonly<Record<string, unknown>>;

/** What a statement has found. */
export interface Found {
  readonly rows: readonly Row[];
  /** False if there are more, which a page could not hold. */
  readonly isWhole: boolean;
}

const ANSWER_CHARACTERS_MAX = 10_000_000;

/** Runs a statement, and ends it when it answers more than a page can hold. */
export async function runSql(sql: string, signal?: AbortSignal): Promise<Found> {
  const options = { method: "POST", json: { query: sql }, ...(signal ? { signal } : {}) } as const;
  const { body } = await send(["query"], options);
  const reader = body?.pipeThrough(new TextDecoderStream()).getReader();
  let text = "";
  while (text.length < ANSWER_CHARACTERS_MAX) {
    const read = await reader?.read();
    if (read === undefined || read.done) {
      return { rows: (JSON.parse(text) as Found).rows, isWhole: true };
    }
    text += read.value;
  }
  void reader?.cancel();
  return { rows: firstRows(text), isWhole: false };
}
