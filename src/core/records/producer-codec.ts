/**
 * Stored form of the batches and offsets with which subscriptions ingest records. Field numbers are
 * never reused; see the README.
 */
import { type Codec, field, message, optional, repeated, string, uint } from "#base/wire-codec";
import type {
  CallWithOffset,
  HighWatermark,
  LaggingKeyRange,
  LowWatermark,
  Producer,
  ProducerRow,
} from "#core/state-machine/index";
import { invocationRequestCodec } from "./model-codec.ts";

const producerFields = { subscriptionId: field(1, string), epoch: field(2, uint) };

export const ingestBatchFields = {
  ...producerFields,
  stream: field(3, string),
  generation: field(4, uint),
  calls: repeated(
    5,
    message<CallWithOffset>({ offset: field(1, uint), request: field(2, invocationRequestCodec) }),
  ),
  floor: optional(6, uint),
  landmark: optional(7, string),
};

export const producerListFields = {
  epoch: field(1, uint),
  producers: repeated(2, message<Producer>(producerFields)),
};

const mark = { stream: field(1, string), generation: field(2, uint), offset: field(3, uint) };

const partitionKeyCodec: Codec<bigint> = {
  wireType: 2,
  write: (writer, key) => string.write(writer, `${key}`),
  read: (reader) => BigInt(string.read(reader)),
};

const rangeBehindCodec = message<LaggingKeyRange>({
  start: field(1, partitionKeyCodec),
  end: field(2, partitionKeyCodec),
  nextOffset: field(3, uint),
});

export const producerRowCodec: Codec<ProducerRow> = message<ProducerRow>({
  epoch: field(1, uint),
  streams: repeated(2, message<HighWatermark>({ ...mark, behind: repeated(4, rangeBehindCodec) })),
  floors: repeated(3, message<LowWatermark>({ ...mark, landmark: optional(4, string) })),
});
