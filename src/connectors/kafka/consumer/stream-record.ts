import { isUtf8 } from "node:buffer";
import type { StreamRecord } from "#connectors/subscriptions/source";
import type { KafkaRecord } from "../client/batch-reader.ts";

const EMPTY = new Uint8Array();

/** The subscription, topic and partition that a record comes from. */
export interface RecordOrigin {
  readonly subscriptionId: string;
  readonly topic: string;
  readonly partition: number;
}

/**
 * Converts a Kafka record for delivery. The record's headers get a prefix, so that they cannot
 * impersonate the headers that Stet adds.
 */
export function streamRecordOf(record: KafkaRecord, origin: RecordOrigin): StreamRecord {
  const { offset, key, value } = record;
  const headers: [string, string][] = [
    ["kafka.offset", String(offset)],
    ["kafka.topic", origin.topic],
    ["kafka.partition", String(origin.partition)],
    ["kafka.timestamp", String(record.timestampMs)],
    ["restate.subscription.id", origin.subscriptionId],
  ];
  // Encode the key in URL-safe base64, but with padding.
  const encodedKey = key?.toString("base64").replaceAll("+", "-").replaceAll("/", "_");
  if (encodedKey !== undefined) headers.push(["kafka.key", encodedKey]);
  if (value === null) headers.push(["kafka.tombstone", "true"]);
  let traceParent: string | undefined;
  for (const [nameBytes, bytes] of record.headers) {
    const name = nameBytes?.toString() ?? "";
    if (bytes === null || isUtf8(bytes)) headers.push([`kafka.header.${name}`, `${bytes ?? ""}`]);
    else headers.push([`kafka.header-base64.${name}`, bytes.toString("base64")]);
    if (name === "traceparent") traceParent = bytes?.toString();
  }
  return { offset, key: key ?? "", payload: value ?? EMPTY, headers, traceParent };
}
