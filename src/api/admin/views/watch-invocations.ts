/** Streams the ids of invocations that change, so that lists know when to refresh. */
import type { ChangeReader, ClusterChanges } from "#runtime/partition/index";
import { eventOf, SIGN_OF_LIFE } from "./event-stream.ts";
import { keepPace, waitForNews } from "./wait-for-news.ts";

const IDS_MAX = 200;
const SIGN_OF_LIFE_MS = 15_000;
const EVENT_ID = "changed";

export interface WatchOptions {
  readonly client: AbortSignal;
  /** The client has reconnected, and may have missed events. */
  readonly isResumed: boolean;
}

export async function* watchInvocations(
  changes: Pick<ClusterChanges, "subscribe">,
  options: WatchOptions,
): AsyncGenerator<Uint8Array> {
  const reader = changes.subscribe();
  const { client } = options;
  client.addEventListener("abort", () => reader.close());
  try {
    if (options.isResumed) yield eventOf("changed", { ids: [], more: true }, EVENT_ID);
    yield* read(reader, client);
  } finally {
    reader.close();
  }
}

async function* read(reader: ChangeReader, client: AbortSignal): AsyncGenerator<Uint8Array> {
  let next = reader.next();
  while (!client.aborted) {
    const news = await waitForNews(next, SIGN_OF_LIFE_MS, client);
    if (news === undefined) {
      yield SIGN_OF_LIFE;
      continue;
    }
    if (news.value === undefined) return;
    const { ids, isPartial } = news.value;
    const more = isPartial || ids.length > IDS_MAX;
    yield eventOf("changed", { ids: ids.slice(0, IDS_MAX), more }, EVENT_ID);
    await keepPace(client);
    next = reader.next();
  }
}
