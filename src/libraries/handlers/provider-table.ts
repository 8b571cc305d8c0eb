/**
 * Sorts the errors of the clients of OpenAI, Azure, Anthropic and Google, and of the AI SDK. This
 * file knows the shapes of their errors, and the table what the providers' answers mean. The table
 * lies in Python's package, since pip installs nothing from outside it. Our build inlines it.
 */
import table from "../python/stet/providers.json" with { type: "json" };

export const KINDS = ["busy", "hopeless", "operator", "unknown"] as const;

/**
 * - `busy`: the step waits as the provider asks.
 * - `hopeless`: this request can never succeed, so the step ends.
 * - `operator`: a key, a model's name or the credit is wrong.
 * - `unknown`: the error may pass. The step keeps its cost if the provider may have billed it.
 */
export type ProviderErrorKind = (typeof KINDS)[number];

export interface Sorted {
  readonly kind: ProviderErrorKind;
  readonly status?: number | undefined;
  readonly code?: string | undefined;
  readonly delayMs?: number | undefined;
  /** By default, only the kind `unknown` counts as billed. */
  readonly isBilled?: boolean | undefined;
  /** True for a 429 that may come from any API. */
  readonly isPlain?: boolean;
  /** This is for the log alone, since it can hold a part of the key. */
  readonly text?: string;
}

const CAUSES_MAX = 8;
/** A provider may quote a whole request, and the patterns would then take long. */
const TEXT_CHARACTERS_MAX = 4_000;
const MODEL_CODES = new Map(
  (["hopeless", "operator"] as const).flatMap((kind) =>
    table.modelCodes[kind].map((code) => [code, kind] as const),
  ),
);
const STATUSES: Readonly<Record<string, readonly number[]>> = table.statuses;
/** The clients throw these errors by themselves. Each pattern reads `name: message`. */
const OWN_ERRORS: readonly (readonly [RegExp, Sorted])[] = [
  [/^AI_LoadAPIKeyError/, { kind: "operator" }],
  [/^AI_InvalidPromptError/, { kind: "hopeless" }],
  [
    /^\w+: Could not parse response content as the request was rejected by the content filter/,
    { kind: "hopeless", code: "content_filter", isBilled: true },
  ],
];
/** OpenAI's and Anthropic's errors have the first members, and Google's Interactions the second. */
const API_MEMBERS = [
  ["error", "headers", "requestID"],
  ["error", "headers", "status", "statusCode", "body", "contentType", "rawResponse"],
];
/** With these codes of a cause, no request has left the process. */
const UNSENT = /^(ECONNREFUSED|ENOTFOUND|EAI_AGAIN|UND_ERR_CONNECT_TIMEOUT)$/;
/** A code with digits or blanks could hold a key, or a word on which a limit backs off. */
const HARMLESS_CODE = /^[A-Za-z_]{1,48}$/;

type Members = Readonly<Record<string, unknown>>;

/**
 * Returns what the table knows of an error or its causes.
 *
 * @param hasCost true for a step that pays for its requests. Google's client and the AI SDK pass on
 * the errors of `fetch`, and only the cost tells those from the errors of other requests.
 */
export function sortError(thrown: unknown, hasCost: boolean): Sorted | undefined {
  const chain: Members[] = [];
  // The AI SDK reports the last of its own retries as `lastError`.
  for (let error = thrown; isObject(error) && chain.length < CAUSES_MAX;) {
    chain.push(error);
    error = error["lastError"] ?? error["cause"];
  }
  // A framework's error repeats the status or the code, and leaves the headers with its cause.
  const found =
    chain.find(isOfClient) ??
    chain.find((error) => codesOf(error).some((code) => MODEL_CODES.has(code)));
  if (found !== undefined) {
    const isBilled = billingOf(found, chain);
    return { kind: kindOf(found), ...factsOf(found), ...(isBilled !== undefined && { isBilled }) };
  }
  if (chain.some(({ message }) => matches(table.ownErrors.noKeyTexts, message))) {
    return { kind: "operator" };
  }
  for (const [pattern, sorted] of OWN_ERRORS) {
    if (chain.some(({ name, message }) => pattern.test(`${name}: ${message}`))) return sorted;
  }
  const plain = chain.find((error) => statusOf(error) === 429);
  if (plain !== undefined) return { kind: "busy", ...factsOf(plain), isPlain: true };
  const lost = hasCost ? chain.find(isLostRequest) : undefined;
  return lost && { kind: "unknown", text: String(lost["message"]) };
}

function kindOf(error: Members): ProviderErrorKind {
  const [codes, status] = [codesOf(error), statusOf(error) ?? 0];
  const byCode = codes.map((code) => MODEL_CODES.get(code)).find(Boolean);
  if (byCode !== undefined) return byCode;
  const fits = (rule: { readonly codes: string[]; readonly texts: string[] }) =>
    codes.some((code) => rule.codes.includes(code)) ||
    matches(rule.texts, bodyOf(error)["message"]);
  const rule = table.rules.find(fits);
  if (rule !== undefined) return rule.kind as ProviderErrorKind;
  const kind = kindOfStatus(status, headersOf(error).get("x-should-retry"));
  const mayPass = table.passing.statuses.includes(status) || fits(table.passing);
  return kind === "hopeless" && mayPass ? "unknown" : kind;
}

function kindOfStatus(status: number, advice: string | undefined): ProviderErrorKind {
  const kind = KINDS.find((each) => STATUSES[each]?.includes(status));
  if (kind === undefined) return advice === "false" && isRefusal(status) ? "hopeless" : "unknown";
  if (advice === "false" && kind === "busy") return "operator";
  return advice === "true" ? "busy" : kind;
}

/** Returns undefined if the kind decides. */
function billingOf(found: Members, chain: readonly Members[]): boolean | undefined {
  if (chain.some(({ name }) => table.ownErrors.billedNames.includes(String(name)))) return true;
  const status = statusOf(found) ?? 0;
  if (isRefusal(status) && !table.timeouts.statuses.includes(status)) return false;
  return chain.some(({ code }) => UNSENT.test(String(code))) ? false : undefined;
}

function isRefusal(status: number): boolean {
  return status >= 400 && status < 500;
}

function matches(patterns: readonly string[], text: unknown): boolean {
  const start = String(text).slice(0, TEXT_CHARACTERS_MAX);
  return patterns.some((pattern) => new RegExp(pattern, "s").test(start));
}

function factsOf(error: Members): Omit<Sorted, "kind"> {
  const headers = headersOf(error);
  const after = headers.get("retry-after") ?? "";
  const delays = [
    Number(headers.get("retry-after-ms")),
    Number(after) * 1_000,
    Date.parse(after.endsWith("GMT") ? after : "") - Date.now(),
    ...detailsOf(error).map((detail) => Number.parseFloat(String(detail["retryDelay"])) * 1_000),
  ];
  return {
    status: statusOf(error),
    code: codesOf(error).find((code) => HARMLESS_CODE.test(code)),
    delayMs: delays.map(Math.ceil).find((ms) => ms > 0 && Number.isSafeInteger(ms)),
    text: String(error["message"] ?? ""),
  };
}

/** A bundler may rename classes, so this looks at members. */
function isOfClient(error: Members): boolean {
  const { name, message, status } = error;
  if (name === "AI_APICallError" || name === "AI_StreamProviderError") return true;
  if (name === "ApiError" && typeof status === "number" && Object.keys(error).length === 2) {
    // Google's client has only these two members, and the body as its message.
    const body = bodyOf(error);
    return body["code"] === status && typeof body["status"] === "string";
  }
  const has = (members: readonly string[]) => members.every((member) => member in error);
  return API_MEMBERS.some(has) && message !== "Request was aborted.";
}

function isLostRequest({ name, message }: Members): boolean {
  if (name === "TypeError") return message === "fetch failed" || message === "terminated";
  return name === "TimeoutError" || name === "AbortError";
}

/** An error in mid-stream has no status. Some clients make one up, or give that of the stream. */
function statusOf({ name, message, status, statusCode }: Members): number | undefined {
  if (name === "AI_StreamProviderError" || String(message).startsWith("got status: ")) {
    return undefined;
  }
  return [statusCode, status]
    .filter((each) => each !== 200)
    .find((each) => typeof each === "number");
}

/** Returns the innermost `error` of the provider's answer. */
function bodyOf(error: Members): Members {
  const text = error["responseBody"] ?? (error["name"] === "ApiError" ? error["message"] : "");
  let body = parse(String(text)) ?? error["error"] ?? error["data"];
  // Google's streaming routes put their error into a list.
  if (Array.isArray(body)) [body] = body;
  if (isObject(body) && isObject(body["error"])) body = body["error"];
  return isObject(body) ? body : error;
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text.slice(text.indexOf("{"), text.lastIndexOf("}") + 1));
  } catch {
    return undefined;
  }
}

function detailsOf(error: Members): Members[] {
  return [bodyOf(error)["details"]].flat().filter(isObject);
}

/** The most exact code comes first. */
function codesOf(error: Members): string[] {
  const { code, type, status } = bodyOf(error);
  const exact = detailsOf(error).map((detail) => detail["error_code"] ?? detail["reason"]);
  return [...exact, code, type, status].filter((each) => typeof each === "string");
}

function headersOf(error: Members): Map<string, string> {
  const given = Object(error["responseHeaders"] ?? error["headers"]);
  const entries = Symbol.iterator in given ? [...(given as Headers)] : Object.entries(given);
  return new Map(entries.map(([name, value]) => [String(name).toLowerCase(), String(value)]));
}

function isObject(value: unknown): value is Members {
  return typeof value === "object" && value !== null;
}
