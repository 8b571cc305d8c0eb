/** Delivers an event as one HTTP request, signed as Standard Webhooks specifies. */
import { createHmac } from "node:crypto";
import type { Clock, Scheduler } from "#base/clock";
import type { Random } from "#base/random";
import { SECRET_MASK } from "#base/secret";
import type { Header } from "#core/model/index";
import { parseRetryAfter, type Transport } from "#runtime/invoker/index";
import type { DeliveryFailure, OutgoingEvent } from "./outgoing-event.ts";

const SECRET_PREFIX = "whsec_";
const SECRET_BYTES = { min: 24, generated: 32, max: 64 };
/** Maximum bytes to read of a response. For a longer response the connection is dropped. */
const ANSWER_BYTES_MAX = 16 * 1024;
const QUOTED_LENGTH_MAX = 200;
/** Shorter strings are not treated as tokens, because masking them would garble the response. */
const TOKEN_LENGTH_MIN = 8;
/**
 * Gone, Content Too Large and Unprocessable Content: the receiver would refuse this event again.
 */
const FINAL_STATUSES: ReadonlySet<number> = new Set([410, 413, 422]);

/** The parameters of one webhook request, with its secrets in plain text. */
export interface WebhookAttempt {
  readonly transport: Transport;
  readonly url: URL;
  readonly headers: readonly Header[];
  readonly secrets: readonly string[];
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

export function generateSigningSecret(random: Random): string {
  return SECRET_PREFIX + Buffer.from(random.nextBytes(SECRET_BYTES.generated)).toString("base64");
}

/** Returns why a text is not a valid secret, or undefined if it is valid. */
export function findSecretProblem(secret: string): string | undefined {
  const key = keyOf(secret);
  const { min, max } = SECRET_BYTES;
  const isWellFormed = secret === SECRET_PREFIX + key.toString("base64");
  if (isWellFormed && key.length >= min && key.length <= max) return undefined;
  return `a secret is "${SECRET_PREFIX}" followed by ${min} to ${max} bytes in base64`;
}

function keyOf(secret: string): Buffer {
  return Buffer.from(secret.slice(SECRET_PREFIX.length), "base64");
}

function headersOf(event: OutgoingEvent, attempt: WebhookAttempt, nowMs: number): Header[] {
  const { id, key, body } = event;
  const timestamp = String(Math.floor(nowMs / 1000));
  const signatures = attempt.secrets.map((secret) => {
    const hmac = createHmac("sha256", keyOf(secret)).update(`${id}.${timestamp}.`).update(body);
    return `v1,${hmac.digest("base64")}`;
  });
  const given = new Map([["user-agent", "Stet"], ...event.headers, ...attempt.headers]);
  return [
    ...given,
    ["content-length", String(body.length)],
    ["stet-event-key", encodeURIComponent(key.toWellFormed())],
    ["webhook-id", id],
    ["webhook-timestamp", timestamp],
    ["webhook-signature", signatures.join(" ")],
  ];
}

/**
 * Sends the event, and resolves with undefined if the receiver accepted it. Only the status counts,
 * even if the response body breaks off. Never rejects.
 */
export function postWebhook(
  event: OutgoingEvent,
  attempt: WebhookAttempt,
  { clock, scheduler }: { readonly clock: Clock; readonly scheduler: Scheduler },
): Promise<DeliveryFailure | undefined> {
  const { transport, url, timeoutMs, signal } = attempt;
  const { promise, resolve } = Promise.withResolvers<DeliveryFailure | undefined>();
  let head: { readonly status: number; readonly retryAfterMs: number | undefined } | undefined;
  let answer = Buffer.alloc(0);
  const finish = (problem = ""): void => {
    timer.cancel();
    resolve(
      head === undefined
        ? { code: 503, message: problem }
        : refusalOf(head, () => quote(answer, attempt)),
    );
  };
  const breakOff = (problem?: string): void => {
    stream.reset();
    finish(problem);
  };
  const headers = headersOf(event, attempt, clock.nowMs());
  const stream = transport.open(
    { method: "POST", path: url.pathname + url.search, headers, takesBrokenHead: true },
    {
      onHead: (status, fields) => {
        head = { status, retryAfterMs: parseRetryAfter(fields.get("retry-after"), clock.nowMs()) };
      },
      onData: (chunk) => {
        answer = Buffer.concat([answer, chunk]);
        if (answer.length > ANSWER_BYTES_MAX) breakOff();
      },
      onEnd: () => finish(),
      onError: (error) => finish(error.message),
    },
  );
  const timer = scheduler.after(timeoutMs, () => breakOff(`no answer within ${timeoutMs} ms`));
  signal.addEventListener("abort", () => breakOff("the attempt was abandoned"));
  stream.write(event.body);
  stream.end();
  return promise;
}

function refusalOf(
  { status, retryAfterMs }: { readonly status: number; readonly retryAfterMs: number | undefined },
  readAnswer: () => string,
): DeliveryFailure | undefined {
  if (status >= 200 && status < 300) return undefined;
  const isRedirect = status >= 300 && status < 400;
  const hint = isRedirect ? ": redirects are not followed; set the final URL" : "";
  return {
    code: status >= 400 && status < 600 ? status : 502,
    message: `the receiver answered ${status}${hint}`,
    answer: isRedirect ? "" : readAnswer(),
    isFinal: FINAL_STATUSES.has(status),
    retryAfterMs,
  };
}

/**
 * Returns the start of a response body with tokens masked, because many error pages echo the
 * request.
 */
function quote(answer: Buffer, { url, headers }: WebhookAttempt): string {
  const given = [url.pathname, url.search, ...headers.map(([, value]) => value)];
  const tokens = given
    .flatMap((text) => text.split(/[\s/?&=]/))
    .filter(({ length }) => length >= TOKEN_LENGTH_MIN);
  const text = tokens.reduce(
    (rest, token) => rest.replaceAll(token, SECRET_MASK),
    answer.toString(),
  );
  return text
    .replace(/[\s\p{Cc}]+/gu, " ")
    .trim()
    .slice(0, QUOTED_LENGTH_MAX)
    .toWellFormed();
}
