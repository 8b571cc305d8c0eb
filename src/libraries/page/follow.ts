/** Follows a stream through lost connections, dead nodes and expired tokens. */
import { warnOfUnknown } from "#libraries/client/options";
import { StetError } from "./errors.ts";
import { applyResets, type Reset } from "./resets.ts";
import { readBatches } from "./stream-events.ts";
import { RENEWALS_MAX, TokenCache, type TokenSource } from "./tokens.ts";
import { backOff, untilAborted } from "./waits.ts";

/** The URL of a stream, or the result of a handler's `share`, which types its messages. */
export type StreamAddress<Message = unknown> =
  string | { readonly url: string; readonly "~message"?: Message };

/** An address, or a function that returns a new one each time, and so can renew a token. */
export type StreamSource<Message = unknown> =
  StreamAddress<Message> | (() => StreamAddress<Message> | Promise<StreamAddress<Message>>);

export interface FollowOptions {
  /** Ends the loop, without an error. */
  readonly signal?: AbortSignal | undefined;
  /** The `offset` of an earlier update. By default, the stream is read from its start. */
  readonly offset?: string | undefined;
  /** An end user's token or a function that returns one, for an address without a token. */
  readonly token?: TokenSource | undefined;
}

export interface StreamUpdate<Message> {
  /** All messages so far, without those that resets have retracted. */
  readonly messages: readonly Message[];
  /** The messages and resets that have arrived since the last update. */
  readonly received: readonly (Message | Reset)[];
  readonly offset: string;
  /** `closed` is the last update. */
  readonly status: "live" | "reconnecting" | "closed";
  /** Stet no longer had the offset, as after a restore. This update starts from the beginning. */
  readonly startedOver: boolean;
}

const START = "-1";
/** An address may name one node. After so many failures in a row, a new one may name another. */
const FAILURES_PER_ADDRESS = 3;

/**
 * Yields an update when it connects, when messages arrive, and when it loses its connection.
 * It reconnects until the stream is closed, the signal aborts, or the loop is left.
 *
 * @throws StetError if the stream is deleted, or if Stet refuses the token. Errors of the functions
 *   for address and token pass through, except a `StetError` of the kind `unreachable`.
 */
export async function* follow<Message = unknown>(
  source: StreamSource<Message>,
  options: FollowOptions = {},
): AsyncGenerator<StreamUpdate<Message>, void> {
  warnOfUnknown(options, "follow", "signal, offset, token");
  const { signal, offset: first = START, token: tokenSource } = options;
  let offset = first;
  const tokens = new TokenCache(tokenSource);
  const canRenew = typeof source === "function" || tokens.canRenew;
  let messages: readonly Message[] = [];
  let status: StreamUpdate<Message>["status"] | undefined;
  let [failures, renewals, startedOver] = [0, 0, false];
  let url: string | undefined;
  while (!signal?.aborted) {
    let error: StetError | undefined;
    let token: string | undefined;
    let isOfStream = false;
    try {
      url ??= await untilAborted(urlOf(source), signal);
      token = await tokens.get(signal);
      isOfStream = true;
      for await (const batch of readBatches({ url, offset, token, signal })) {
        const received = batch.received as readonly (Message | Reset)[];
        const isNews = received.length > 0 || batch.isClosed || startedOver || status !== "live";
        messages = applyResets(startedOver ? [] : messages, received);
        [offset, status] = [batch.offset, batch.isClosed ? "closed" : "live"];
        if (isNews) yield { messages, received, offset, status, startedOver };
        if (batch.isClosed) return;
        [failures, renewals, startedOver] = [0, 0, false];
      }
    } catch (thrown) {
      if (signal?.aborted) return;
      if (!(thrown instanceof StetError)) throw thrown;
      error = thrown;
      if (isOfStream && error.status === 410 && offset !== START) {
        [offset, startedOver] = [START, true];
      } else if (isOfStream && error.status === 401 && canRenew && renewals++ < RENEWALS_MAX) {
        url = undefined;
        tokens.drop(token);
      } else if (error.kind !== "unreachable") throw error;
    }
    // A renewal takes two rounds, an ended response and a 401, which the page need not show.
    if (status !== "reconnecting" && (error?.kind === "unreachable" || failures > 1)) {
      status = "reconnecting";
      yield { messages, received: [], offset, status, startedOver: false };
    }
    await backOff(failures++, error, signal).catch(() => undefined);
    if (failures % FAILURES_PER_ADDRESS === 0) url = undefined;
  }
}

async function urlOf(source: StreamSource): Promise<string> {
  const address = typeof source === "function" ? await source() : source;
  const url: unknown = typeof address === "string" ? address : address?.url;
  if (typeof url === "string") return url;
  throw new TypeError("follow needs the URL of a stream, or an object with it as url");
}
