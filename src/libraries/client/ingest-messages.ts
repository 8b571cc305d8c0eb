/** Messages of `stet.ingress.v1.Ingress/Ingest`. */
import { protoCodecOf } from "#core/messages/message";
import type { IngestRecord, Refusal } from "./ingest.ts";

/** The first request of a stream names the producer. Each further request has a record. */
export const ingestRequestCodec = protoCodecOf<{ producer: string; record: object }>(
  "stet.ingress.v1.IngestRequest",
);

/** Reports the committed offset and the refused records. */
export const ingestResponseCodec = protoCodecOf<{
  committedOffset: number;
  refused: readonly Refusal[];
  durableOffsets: readonly number[];
}>("stet.ingress.v1.IngestResponse");

/** Encodes a record, with its input as JSON. */
export function encodeRecord({ offset, input, ...call }: IngestRecord): Buffer {
  const { service, handler, key, scope, limitKey, idempotencyKey } = call;
  const target = { service, handler, key, scope };
  const payload = input === undefined ? undefined : { data: Buffer.from(JSON.stringify(input)) };
  return ingestRequestCodec.encode({
    record: { offset, call: { target, input: payload, idempotencyKey, limitKey } },
  });
}
