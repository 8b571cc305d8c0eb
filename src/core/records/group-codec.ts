/** Stored form of groups and their messages. Field numbers are never reused. */
import {
  bool,
  field,
  message,
  optional,
  repeated,
  string,
  stringEnum,
  uint,
  variant,
} from "#base/wire-codec";
import type { GroupMembership } from "#core/model/index";
import type {
  GroupedCallsOfKey,
  GroupJoinRequest,
  OpenGroup,
  SourceOrderState,
} from "#core/state-machine/groups/group-row";
import type { Group, GroupMember, GroupWindow, OutboxMessage } from "#core/state-machine/index";
import { callGroupCodec, sourceRecordPositionCodec } from "./flow-codec.ts";
import {
  invocationIdCodec,
  invocationRequestCodec,
  invocationResultCodec,
  optionalList,
} from "./model-codec.ts";

export const membershipCodec = message<GroupMembership>({
  homeId: field(1, invocationIdCodec),
  ticket: field(2, uint),
  isCounted: optional(3, bool),
  replacedAtMs: optional(4, uint),
});

const memberCodec = message<GroupMember>({
  id: field(1, invocationIdCodec),
  ticket: field(2, uint),
  call: optional(3, invocationRequestCodec),
  isRecord: optional(4, bool),
  priority: optional(5, uint),
  sender: optional(6, string),
  isSequel: optional(7, bool),
  isOfKey: optional(8, bool),
  isOfTenant: optional(9, bool),
});

const windowCodec = message<GroupWindow>({
  openedAtMs: field(1, uint),
  dueMs: field(2, uint),
  wakeMs: field(3, uint),
});

const targetId = field(1, invocationIdCodec);

const joiningFields = {
  targetId,
  service: field(2, string),
  group: field(3, callGroupCodec),
  member: field(4, memberCodec),
  handler: optional(5, string),
  isRepeat: optional(6, bool),
  heldAtMs: optional(7, uint),
};

const sourceOrderCodec = message<SourceOrderState>({
  name: field(1, string),
  last: optional(2, sourceRecordPositionCodec),
  sinceMs: field(3, uint),
  held: repeated(4, message<GroupJoinRequest>(joiningFields)),
  chainMs: field(5, uint),
});

export const groupCodec = message<Group>({
  service: field(1, string),
  runner: optional(2, memberCodec),
  followers: repeated(3, memberCodec),
  waiting: repeated(4, memberCodec),
  parts: repeated(5, uint),
  window: optional(6, windowCodec),
  toldAtMs: optional(7, uint),
  isReplaced: optional(8, bool),
  handler: optional(9, string),
  sources: optionalList(10, sourceOrderCodec),
});

const openGroupCodec = message<OpenGroup>({
  id: field(1, invocationIdCodec),
  handler: field(2, string),
});

export const groupedCallsCodec = message<GroupedCallsOfKey>({
  count: field(1, uint),
  open: repeated(2, openGroupCodec),
});

type MessageOf<Kind> = Extract<OutboxMessage, { readonly kind: Kind }>;

/**
 * The codecs of the outbox messages about call groups. They are variants of `outboxMessageCodec`.
 */
export const GROUP_MESSAGE_CODECS = {
  "join-group": variant<MessageOf<"join-group">>(20, joiningFields),
  "leave-group": variant<MessageOf<"leave-group">>(21, {
    targetId,
    member: field(2, memberCodec),
    result: optional(3, invocationResultCodec),
    hasRun: field(4, bool),
  }),
  "group-order": variant<MessageOf<"group-order">>(22, {
    targetId,
    ticket: field(2, uint),
    homeId: field(3, invocationIdCodec),
    order: field(4, stringEnum("run", "cancel", "replace")),
    priority: optional(5, uint),
  }),
};
