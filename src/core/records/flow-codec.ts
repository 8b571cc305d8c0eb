/** Stored form of the flow-control data of rules and calls. Field numbers are never reused. */
import {
  bool,
  type Codec,
  field,
  message,
  narrowedString,
  optional,
  pair,
  repeated,
  string,
  stringEnum,
  uint,
} from "#base/wire-codec";
import type {
  Budget,
  CallFlow,
  CallGroup,
  FlowLimits,
  InvocationId,
  Rate,
  SourceRecordPosition,
  ZoneOffset,
} from "#core/model/index";

/** Encodes one item of `Units`: the name of a cost unit, and its amount. */
export const costAmountCodec = pair(string, uint);

/** A small signed integer in zigzag encoding: the lowest bit is the sign. */
const signed: Codec<number> = {
  wireType: 0,
  write: (writer, value) => writer.writeVarint(value < 0 ? -2 * value - 1 : 2 * value),
  read: (reader) => {
    const stored = reader.readVarint();
    return stored % 2 === 0 ? stored / 2 : -(stored + 1) / 2;
  },
};

const rateCodec = message<Rate>({
  unit: field(1, string),
  count: field(2, uint),
  periodMs: field(3, uint),
  burst: optional(4, uint),
});

const offsetCodec = message<ZoneOffset>({ fromMs: field(1, uint), minutes: field(2, signed) });

export const calendarPeriodCodec = stringEnum("hour", "day", "month");

const budgetCodec = message<Budget>({
  unit: field(1, string),
  count: field(2, uint),
  per: field(3, calendarPeriodCodec),
  offsets: repeated(4, offsetCodec),
});

export const flowLimitsCodec = message<FlowLimits>({
  rates: repeated(1, rateCodec),
  budgets: repeated(2, budgetCodec),
  weight: optional(3, uint),
  maxWaiting: optional(4, uint),
  dropsOldest: optional(5, bool),
  maxWaitMs: optional(6, uint),
  refusesWhenSpent: optional(7, bool),
  holdsUntilEnd: optional(8, bool),
  backOffOn: repeated(9, string),
});

export const sourceRecordPositionCodec = message<SourceRecordPosition>({
  source: field(1, string),
  offset: field(2, uint),
  previous: optional(3, uint),
  chainMs: field(4, uint),
  sentMs: field(5, uint),
});

export const callGroupCodec = message<CallGroup>({
  id: field(1, narrowedString<InvocationId>()),
  mode: field(2, stringEnum("debounce", "batch", "join", "refuse", "replace", "next")),
  quietMs: optional(3, uint),
  maxWaitMs: optional(4, uint),
  itemsMax: optional(5, uint),
  items: optional(6, uint),
  parts: repeated(7, uint),
  isOfKey: optional(8, bool),
  runId: optional(9, narrowedString<InvocationId>()),
  isRefused: optional(10, bool),
  isAwaited: optional(11, bool),
  isSequel: optional(12, bool),
  position: optional(13, sourceRecordPositionCodec),
});

export const callFlowCodec = message<CallFlow>({
  limit: optional(1, string),
  cost: repeated(2, costAmountCodec),
  priority: optional(3, uint),
  group: optional(4, callGroupCodec),
  isScopeFirst: optional(9, bool),
  refusable: optional(10, stringEnum("on-arrival", "never")),
  user: optional(11, string),
  tenant: optional(12, string),
  scopeLevel: optional(13, string),
  isShared: optional(14, bool),
});
