/** Generators of what records say about streams. */
import * as fc from "fast-check";
import type { StreamCall, StreamRequest, StreamWrite } from "#core/model/index";
import type { StreamMessage } from "#core/state-machine/streams/handler-calls";
import {
  type Cases,
  invocationId,
  list,
  optional,
  payload,
  text,
  uint,
  union,
} from "./arbitraries.ts";

const address = fc.record({ scope: optional(text), name: text });
const bounds = fc.record({ bytesMax: uint, producersMax: uint, retentionMs: uint });
const messages = fc.record({ data: payload, count: uint });
const expiry = { ttlMs: optional(uint), expiresAtMs: optional(uint) };
const content = { contentType: text, messages: optional(messages), closes: fc.boolean() };
const caller = fc.record({ invocationId, incarnation: uint });

const write = union<StreamWrite>({
  create: { ...content, ...expiry },
  append: {
    ...content,
    order: optional(text),
    producer: optional(fc.record({ id: text, epoch: uint, sequence: uint })),
    draft: optional(text),
  },
  delete: {},
  ensure: {},
  begin: { writer: text },
  touch: {},
  refuse: { code: fc.constant("KEY_DESTROYED"), message: text },
});

export const streamBatch = {
  sender: text,
  number: uint,
  bounds,
  writes: list(fc.record({ id: invocationId, address, write })),
};

export const streamRequestFields = {
  address,
  bounds,
  answer: optional(payload),
  action: union<StreamCall>({
    append: { messages },
    configure: { ...expiry, keptBytes: optional(uint), closesWithCaller: fc.boolean() },
    ensure: {},
    open: { writer: text, reset: payload, keeps: fc.boolean() },
    read: { from: optional(fc.record({ position: uint, hash: uint })) },
    close: {},
    delete: {},
    commit: { draft: text, count: optional(uint) },
    abandon: {},
  }),
};

export const streamRequest = union<StreamRequest>({ stream: streamRequestFields });

export const streamMessages: Cases<StreamMessage> = {
  "call-stream": {
    targetId: invocationId,
    request: streamRequest,
    caller,
    completionId: optional(uint),
  },
  "leave-stream": { targetId: invocationId, caller },
  "wake-stream": { targetId: invocationId },
};
