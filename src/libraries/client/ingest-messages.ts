/** Messages of `stet.ingress.v1.Ingress/Ingest`. */
import { messageOf } from "#core/messages/message";
import type { IngestRecord, Refusal } from "./ingest.ts";

/** The first one of a stream has the producer, all others a record. */
export const requestMessage = messageOf<{ producer: string; record: object }>(
  "stet.ingress.v1.IngestRequest",
);

/** What has become of records. */
export const progressMessage = messageOf<{
  committedOffset: number;
  refused: readonly Refusal[];
}>("stet.ingress.v1.IngestResponse");

/** A record; its input goes as JSON. */
export function encodeRecord({ offset, input, ...call }: IngestRecord): Buffer {
  const { service, handler, key, scope, limitKey, idempotencyKey } = call;
  const target = { service, handler, key, scope };
  const payload = input === undefined ? undefined : { data: Buffer.from(JSON.stringify(input)) };
  return requestMessage.encode({
    record: { offset, call: { target, input: payload, idempotencyKey, limitKey } },
  });
}
