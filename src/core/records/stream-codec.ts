/** Stored form of streams and of requests to them. Field numbers are never reused. */
import {
  bool,
  bytes,
  field,
  message,
  narrowedString,
  optional,
  repeated,
  string,
  uint,
  union,
  variant,
} from "#base/wire-codec";
import type { ErrorCode } from "#core/errors/index";
import type {
  AddressedStreamWrite,
  AttachedStream,
  BuiltInRequest,
  LinkedWait,
  StreamAddress,
  StreamBounds,
  StreamCall,
  StreamMessages,
  StreamOffset,
  StreamOutcome,
  StreamProducer,
  StreamRefusal,
  StreamRequest,
  StreamWrite,
} from "#core/model/index";
import type { OutboxMessage } from "#core/state-machine/index";
import type {
  DiscardedRange,
  LastStreamWriteBatch,
  OpenDraft,
  PastDraft,
  StreamCaller,
  StreamChunk,
  StreamHead,
  StreamPosition,
  StreamWriter,
  WaitingRead,
} from "#core/state-machine/streams/stream-rows";
import { invocationIdCodec, invocationResultCodec } from "./model-codec.ts";

const address = { scope: optional(1, string), name: field(2, string) };
const offset = { position: field(1, uint), hash: field(2, uint) };
const messages = { data: field(1, bytes), count: field(2, uint) };
const expiry = { ttlMs: optional(3, uint), expiresAtMs: optional(4, uint) };
const caller = { invocationId: field(1, invocationIdCodec), incarnation: field(2, uint) };

export const streamAddressCodec = message<StreamAddress>(address);
export const streamOffsetCodec = message<StreamOffset>(offset);
const messagesCodec = message<StreamMessages>(messages);
const callerCodec = message<StreamCaller>(caller);
const positionCodec = message<StreamPosition>({
  ...offset,
  bytes: field(3, uint),
  count: field(4, uint),
});

const boundsCodec = message<StreamBounds>({
  bytesMax: field(1, uint),
  producersMax: field(2, uint),
  retentionMs: field(3, uint),
});

const producerCodec = message<StreamProducer>({
  id: field(1, string),
  epoch: field(2, uint),
  sequence: field(3, uint),
});

// --- requests and responses ---------------------------------------------------------------------

const problem = { code: field(1, narrowedString<ErrorCode>()), message: field(2, string) };
const content = { contentType: field(1, string), messages: optional(2, messagesCodec) };

const writeCodec = union<StreamWrite>({
  create: variant(1, { ...content, ...expiry, closes: field(5, bool) }),
  append: variant(2, {
    ...content,
    closes: field(3, bool),
    order: optional(4, string),
    producer: optional(5, producerCodec),
    draft: optional(6, string),
  }),
  delete: variant(3, {}),
  ensure: variant(4, {}),
  begin: variant(5, { writer: field(1, string), attemptMs: optional(2, uint) }),
  touch: variant(6, {}),
  refuse: variant(7, problem),
});

export const streamBatchFields = {
  sender: field(1, string),
  number: field(2, uint),
  bounds: field(3, boundsCodec),
  writes: repeated(
    4,
    message<AddressedStreamWrite>({
      id: field(1, invocationIdCodec),
      address: field(2, streamAddressCodec),
      write: field(3, writeCodec),
    }),
  ),
};

export const streamRefusalCase = variant<StreamRefusal>(2, {
  ...problem,
  end: optional(3, streamOffsetCodec),
  expected: optional(4, uint),
});

export const streamOutcomeCodec = union<StreamOutcome>({
  done: variant(1, {
    isNew: field(1, bool),
    end: field(2, streamOffsetCodec),
    isClosed: field(3, bool),
    sequence: optional(4, uint),
    draft: optional(5, string),
  }),
  refused: streamRefusalCase,
});

const callCodec = union<StreamCall>({
  append: variant(1, { messages: field(1, messagesCodec) }),
  configure: variant(2, {
    keptBytes: optional(1, uint),
    closesWithCaller: field(2, bool),
    ...expiry,
  }),
  ensure: variant(3, {}),
  open: variant(4, { writer: field(1, string), reset: field(2, bytes), keeps: field(3, bool) }),
  read: variant(5, { from: optional(1, streamOffsetCodec), isImmediate: optional(2, bool) }),
  close: variant(6, {}),
  delete: variant(7, {}),
  commit: variant(8, { draft: field(1, string), count: optional(2, uint) }),
  abandon: variant(9, {}),
});

const requestCase = variant<StreamRequest>(1, {
  address: field(1, streamAddressCodec),
  bounds: field(2, boundsCodec),
  action: field(3, callCodec),
  answer: optional(4, bytes),
});

export const streamRequestCodec = requestCase.codecOf("stream");

const linkCodec = message<LinkedWait>({
  invocationId: field(1, invocationIdCodec),
  signal: optional(2, uint),
  promise: optional(3, string),
});

export const builtInRequestCodec = union<BuiltInRequest>({
  stream: requestCase,
  answered: variant(2, { result: field(1, invocationResultCodec), link: optional(2, linkCodec) }),
});

type MessageOf<Kind> = Extract<OutboxMessage, { readonly kind: Kind }>;

const targetId = field(1, invocationIdCodec);

/** The codecs of the outbox messages about streams. They are variants of `outboxMessageCodec`. */
export const STREAM_MESSAGE_CODECS = {
  "call-stream": variant<MessageOf<"call-stream">>(23, {
    targetId,
    caller: field(2, callerCodec),
    request: field(3, streamRequestCodec),
    completionId: optional(4, uint),
  }),
  "leave-stream": variant<MessageOf<"leave-stream">>(24, {
    targetId,
    caller: field(2, callerCodec),
  }),
  "wake-stream": variant<MessageOf<"wake-stream">>(25, { targetId }),
};

// --- rows ---------------------------------------------------------------------------------------

export const attachedStreamCodec = message<AttachedStream>({
  id: field(1, invocationIdCodec),
  isOwner: field(2, bool),
});

export const streamChunkCodec = message<StreamChunk>({
  ...messages,
  before: field(3, uint),
  after: field(4, uint),
  isDraft: optional(5, bool),
  drop: optional(6, uint),
});

const appendOrder = { producers: repeated(5, producerCodec), order: optional(6, string) };

const writerCodec = message<StreamWriter>({
  id: field(1, string),
  caller: field(2, callerCodec),
  reset: field(3, bytes),
  keeps: field(4, bool),
  openedAt: field(5, uint),
  draft: optional(
    6,
    message<OpenDraft>({
      id: field(1, string),
      from: optional(2, positionCodec),
      count: field(3, uint),
      attemptMs: optional(4, uint),
      ...appendOrder,
    }),
  ),
});

const pastDraftCodec = message<PastDraft>({
  id: field(1, string),
  from: field(2, uint),
  to: field(3, uint),
  count: field(4, uint),
  isKept: field(5, bool),
});

const waitingCodec = message<WaitingRead>({
  ...caller,
  completionId: field(3, uint),
  from: field(4, streamOffsetCodec),
  sinceMs: field(5, uint),
});

const rangeCodec = message<DiscardedRange>({
  from: field(1, uint),
  to: field(2, streamOffsetCodec),
});

export const streamHeadCodec = message<StreamHead>({
  ...address,
  ...expiry,
  ...appendOrder,
  contentType: field(7, string),
  born: field(8, uint),
  createdAtMs: field(9, uint),
  touchedAtMs: field(10, uint),
  retentionMs: field(11, uint),
  timerMs: field(12, uint),
  start: field(13, positionCodec),
  end: field(14, positionCodec),
  isClosed: field(15, bool),
  keptBytes: optional(16, uint),
  cuts: repeated(17, positionCodec),
  owner: optional(18, callerCodec),
  writer: optional(19, writerCodec),
  pastDrafts: repeated(20, pastDraftCodec),
  discarded: repeated(21, rangeCodec),
  waiting: repeated(22, waitingCodec),
});

export const senderLastBatchCodec = message<LastStreamWriteBatch>({
  number: field(1, uint),
  timeMs: field(2, uint),
  outcomes: repeated(3, streamOutcomeCodec),
});
