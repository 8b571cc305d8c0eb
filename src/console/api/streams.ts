import type {
  ListedStream,
  StreamDetails,
  StreamList,
  StreamMessagePage,
} from "#core/api-types/streams";
import { hasManyTabs } from "../frame/other-tabs.ts";
import { appendMessagePage, type DisplayedStream } from "../model/stream-text.ts";
import { AdminApiError, request } from "./client.ts";

/**
 * Limits a search for streams to this many page requests per 100 results wanted. If that is not
 * enough, the search continues when the user requests more.
 */
const PAGES_PER_HUNDRED = 10;
const LAST_APPENDS = "2000";

const pathOf = (stream: string) => ["stet", "streams", "by-name", stream];

/**
 * Lists the streams that match a search text.
 * @param words a prefix of stream names, optionally after `@scope/`
 */
export async function listStreams(
  words: string,
  hundreds: number,
  signal: AbortSignal,
): Promise<StreamList> {
  const [, scope, prefix = words] = /^@([^/]*)\/?(.*)$/s.exec(words) ?? [];
  const streams: ListedStream[] = [];
  let [after, pages]: [string | undefined, number] = [undefined, hundreds * PAGES_PER_HUNDRED];
  do {
    const query = { scope, prefix, after };
    const page: StreamList = await request(["stet", "streams"], { query, signal });
    streams.push(...page.streams);
    after = page.next_page ?? undefined;
  } while (after !== undefined && streams.length < hundreds * 100 && --pages > 0);
  streams.sort((left, right) => (left.stream < right.stream ? -1 : 1));
  return { streams, next_page: after ?? null };
}

export function getStream(stream: string, signal: AbortSignal): Promise<StreamDetails> {
  return request(pathOf(stream), { signal });
}

export function deleteStream(stream: string): Promise<void> {
  return request(pathOf(stream), { method: "DELETE" });
}

/**
 * Long-polls for the messages that follow `known`. Without `known`, it reads the end of the stream.
 */
export async function followStream(
  stream: string,
  signal: AbortSignal,
  known?: DisplayedStream,
): Promise<DisplayedStream> {
  const wait = hasManyTabs() ? "1s" : "30s";
  const query = known ? { offset: known.page.next_offset, wait } : { last: LAST_APPENDS };
  try {
    const path = [...pathOf(stream), "messages"];
    return appendMessagePage(known, await request<StreamMessagePage>(path, { query, signal }));
  } catch (error) {
    // The stream was trimmed or recreated, so start again at its end.
    const isGone = error instanceof AdminApiError && error.code === "STREAM_OFFSET_GONE";
    if (known && isGone) return followStream(stream, signal);
    throw error;
  }
}
