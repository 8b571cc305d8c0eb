/**
 * Stored form of the object catalogue, which tracks the expiry and indexes of virtual objects.
 * Field numbers are never reused.
 */
import {
  bool,
  field,
  message,
  optional,
  repeated,
  string,
  uint,
  union,
  variant,
} from "#base/wire-codec";
import type {
  CataloguedField,
  CataloguedService,
  CatalogueScan,
  CatalogueStep,
  DueExpiryEntry,
  ExpiryCallee,
  ObjectCatalogueRule,
  ObjectExpiryTimes,
} from "#core/state-machine/objects/catalogue";
import { callFlowCodec } from "./flow-codec.ts";
import { invocationIdCodec, retentionCodec } from "./model-codec.ts";

const expiry = { expiresAfterMs: optional(2, uint), handler: optional(3, string) };

export const objectRuleCodec = message<Omit<ObjectCatalogueRule, "kind">>({
  service: field(1, string),
  ...expiry,
  sources: repeated(4, string),
  marksUnreadable: optional(5, bool),
});

const fieldCodec = message<CataloguedField>({
  source: field(1, string),
  number: field(2, uint),
  isComplete: field(3, bool),
});

const passCodec = message<CatalogueScan>({
  number: field(1, uint),
  after: optional(2, string),
  enqueues: field(3, bool),
});

export const cataloguedServiceCodec = message<CataloguedService>({
  sinceMs: field(1, uint),
  ...expiry,
  epoch: field(4, uint),
  fields: repeated(5, fieldCodec),
  pass: optional(6, passCodec),
  running: repeated(7, invocationIdCodec),
  marksUnreadable: optional(8, bool),
});

export const objectExpiryTimesCodec = message<ObjectExpiryTimes>({
  writtenAtMs: field(1, uint),
  queuedAtMs: field(2, uint),
});

const dueCodec = message<DueExpiryEntry>({
  timeMs: field(1, uint),
  instance: field(2, string),
  callId: optional(3, invocationIdCodec),
  flow: optional(4, callFlowCodec),
});

const calleeCodec = message<ExpiryCallee>({
  handler: field(1, string),
  retention: field(2, retentionCodec),
});

export const catalogueStepCodec = union<CatalogueStep>({
  "follow-rules": variant(1, {}),
  pass: variant(2, {
    service: field(1, string),
    number: field(2, uint),
    instances: repeated(3, string),
    after: optional(4, string),
  }),
  expire: variant(3, {
    service: field(1, string),
    due: repeated(2, dueCodec),
    callee: optional(3, calleeCodec),
  }),
});
