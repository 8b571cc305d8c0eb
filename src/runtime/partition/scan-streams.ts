/** Scans streams for SQL. Like all scans, these do not renew a stream's TTL. */
import {
  encodeResetMessage,
  isJsonStream,
  parseStreamAddress,
  type StreamOffset,
  scopePartitionKey,
  streamIdOf,
} from "#core/model/index";
import { splitJsonStreamMessages } from "#core/model/streams/split-messages";
import { isStreamExpired, type StreamHead } from "#core/state-machine/streams/stream-rows";
import type { ScanFilter, StreamMessageRow } from "./client.ts";
import type { PartitionHost } from "./partition-host.ts";

/**
 * Yields the head row (the metadata) of each matching stream, and undefined for each row that is
 * filtered out or has expired.
 */
export async function* scanStreamHeads(
  host: PartitionHost,
  { scope, stream }: ScanFilter,
): AsyncIterable<StreamHead | undefined> {
  await host.flush();
  const ifAlive = (head: StreamHead | undefined) =>
    head === undefined || isStreamExpired(head, host.nowMs()) ? undefined : head;
  if (stream !== undefined) {
    const address = parseStreamAddress(stream);
    if (typeof address === "string") return;
    const id = streamIdOf(address);
    const head = ifAlive(await host.view(host.partitionOf(id)).tables.stream(id));
    if ((scope ?? head?.scope) === head?.scope) yield head;
    return;
  }
  const partitionIds =
    scope === undefined ? host.allPartitionIds : [host.partitionOfKey(scopePartitionKey(scope))];
  for (const partitionId of partitionIds) {
    for await (const [, head] of host.view(partitionId).tables.streams({ scope })) {
      yield (scope ?? head.scope) === head.scope ? ifAlive(head) : undefined;
    }
  }
}

export async function* scanStreamMessages(
  host: PartitionHost,
  filter: ScanFilter,
): AsyncIterable<StreamMessageRow | undefined> {
  for await (const head of scanStreamHeads(host, filter)) {
    yield undefined;
    if (head !== undefined) yield* messagesOf(host, head);
  }
}

async function* messagesOf(host: PartitionHost, head: StreamHead): AsyncIterable<StreamMessageRow> {
  const { scope, name, start, end, discarded, writer } = head;
  const id = streamIdOf(head);
  const { tables } = host.view(host.partitionOf(id));
  const isJson = isJsonStream(head.contentType);
  const pendingFrom = writer?.draft?.from?.position ?? end.position;
  let passed = 0;
  for await (const [position, chunk] of tables.streamAppends(id, start.position, end.position)) {
    while ((discarded[passed]?.to.position ?? end.position) <= position) passed++;
    const { data, count, drop } = chunk;
    const next: StreamOffset = { position: position + 1, hash: chunk.after };
    let state: StreamMessageRow["state"] = position < pendingFrom ? "committed" : "pending";
    if (position >= (discarded[passed]?.from ?? end.position)) state = "discarded";
    if (drop !== undefined) state = "reset";
    const whole = drop === undefined ? data : encodeResetMessage(drop, data);
    const messages = isJson && count > 1 ? splitJsonStreamMessages(whole) : [whole];
    for (const [part, message] of messages.entries()) {
      // Copy the message: it is a view into a larger buffer, all of which would be sent to the
      // query process.
      const own = messages.length > 1 ? new Uint8Array(message) : message;
      yield { scope, name, next, part, state, message: own };
    }
  }
}
