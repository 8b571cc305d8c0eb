/** Stored form of the change feed. Field numbers are never reused. */
import {
  bytes,
  type Codec,
  field,
  message,
  optional,
  repeated,
  string,
  stringEnum,
  uint,
  union,
  variant,
} from "#base/wire-codec";
import type {
  ChangeLogHead,
  ChangeLogSettings,
  ChangePosition,
  ChangePositionBeforeRestore,
  ChangeRow,
  ChangeSegment,
  ChangeSink,
  FeedChange,
} from "#core/state-machine/index";
import { invocationIdCodec, invocationResultCodec, targetCodec } from "./model-codec.ts";

const position = { number: field(1, uint), mark: field(2, uint) };
const positionCodec = message<ChangePosition>(position);

const ofState = {
  instance: field(1, string),
  cause: field(2, stringEnum("handler", "operator", "purge", "expiry")),
  invocationId: optional(3, invocationIdCodec),
};

const changeCodec = union<FeedChange>({
  set: variant(1, { ...ofState, name: field(4, string), value: field(5, bytes) }),
  clear: variant(2, { ...ofState, name: field(4, string) }),
  "clear-all": variant(3, ofState),
  completed: variant(4, {
    invocationId: field(1, invocationIdCodec),
    target: field(2, targetCodec),
    createdAtMs: field(3, uint),
    result: field(4, invocationResultCodec),
  }),
});

export const changeRowCodec: Codec<ChangeRow> = message<ChangeRow>({
  ...position,
  previousMark: field(3, uint),
  timeMs: field(4, uint),
  change: field(5, changeCodec),
  origin: optional(
    6,
    message<ChangePositionBeforeRestore>({ ...position, partition: field(3, uint) }),
  ),
});

const settingsCodec = message<ChangeLogSettings>({
  feedId: field(1, uint),
  only: optional(2, message<{ services: readonly string[] }>({ services: repeated(1, string) })),
  retentionMs: field(3, uint),
  bytesMax: field(4, uint),
});

const sinkCodec = message<ChangeSink>({
  name: field(1, string),
  position: field(2, positionCodec),
  plannedUpTo: optional(3, uint),
});

/** The fields of `configure-changes`, used in log records and in requests between nodes. */
export const configureChangesFields = {
  revision: field(1, uint),
  settings: optional(2, settingsCodec),
};

/** The fields of `move-change-sink`, used in log records and in requests between nodes. */
export const moveChangeSinkFields = {
  feedId: field(1, uint),
  from: field(2, sinkCodec),
  to: field(3, sinkCodec),
};

export const changeHeadCodec: Codec<ChangeLogHead> = message<ChangeLogHead>({
  ...configureChangesFields,
  start: field(3, positionCodec),
  segments: repeated(
    4,
    message<ChangeSegment>({
      ...position,
      bytes: field(3, uint),
      largestBytes: field(4, uint),
      startMs: field(5, uint),
      endMs: field(6, uint),
    }),
  ),
  sinks: repeated(5, sinkCodec),
});
