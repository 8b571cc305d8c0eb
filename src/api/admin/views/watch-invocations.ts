/** Streams the ids of invocations that change, so that lists know when to refresh. */
import type { ClusterInvocationChanges, InvocationChangeReader } from "#runtime/partition/index";
import { encodeServerSentEvent, SSE_KEEP_ALIVE_COMMENT } from "./event-stream.ts";
import { throttleEvents, waitForUpdate } from "./wait-for-update.ts";

const IDS_MAX = 200;
const KEEP_ALIVE_MS = 15_000;
const EVENT_ID = "changed";

export interface WatchInvocationsOptions {
  readonly client: AbortSignal;
  /** The client has reconnected, and may have missed events. */
  readonly isResumed: boolean;
}

export async function* watchInvocations(
  changes: Pick<ClusterInvocationChanges, "subscribe">,
  options: WatchInvocationsOptions,
): AsyncGenerator<Uint8Array> {
  const reader = changes.subscribe();
  const { client } = options;
  client.addEventListener("abort", () => reader.close());
  try {
    if (options.isResumed)
      yield encodeServerSentEvent("changed", { ids: [], more: true }, EVENT_ID);
    yield* read(reader, client);
  } finally {
    reader.close();
  }
}

async function* read(
  reader: InvocationChangeReader,
  client: AbortSignal,
): AsyncGenerator<Uint8Array> {
  let next = reader.next();
  while (!client.aborted) {
    const update = await waitForUpdate(next, KEEP_ALIVE_MS, client);
    if (update === undefined) {
      yield SSE_KEEP_ALIVE_COMMENT;
      continue;
    }
    if (update.value === undefined) return;
    const { ids, isPartial } = update.value;
    const more = isPartial || ids.length > IDS_MAX;
    yield encodeServerSentEvent("changed", { ids: ids.slice(0, IDS_MAX), more }, EVENT_ID);
    await throttleEvents(client);
    next = reader.next();
  }
}
