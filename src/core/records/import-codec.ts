/** The rows of an import, as the command line sends them and as the log stores them. */
import {
  bool,
  bytes,
  type Codec,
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
  ImportBatch,
  ImportedMetadata,
  ImportedRow,
  ImportedStage,
} from "#core/state-machine/imported-rows";
import {
  futureCodec,
  invocationIdCodec,
  invocationResultCodec,
  invokedByCodec,
  pinCodec,
  retentionCodec,
  targetCodec,
} from "./model-codec.ts";
import { journalEntryCodec, randomSeedCodec } from "./row-codec.ts";

const metadataCodec = message<ImportedMetadata>({
  target: field(1, targetCodec),
  idempotencyKey: optional(2, string),
  limitKey: optional(3, string),
  retention: field(4, retentionCodec),
  invokedBy: field(5, invokedByCodec),
  createdAtMs: field(6, uint),
  executionTimeMs: optional(7, uint),
  randomSeed: optional(8, randomSeedCodec),
});

const stageCodec = union<ImportedStage>({
  delayed: variant(1, {}),
  queued: variant(2, {}),
  suspended: variant(3, { awaiting: field(1, futureCodec) }),
  paused: variant(4, {}),
  completed: variant(5, { atMs: field(1, uint), result: field(2, invocationResultCodec) }),
});

const id = field(1, invocationIdCodec);
const entries = repeated(2, journalEntryCodec);
const ofObject = { instance: field(1, string), name: field(2, string) };
const openCommand = { id, completionId: field(2, uint) };

export const importedRowCodec: Codec<ImportedRow> = union<ImportedRow>({
  state: variant(1, { ...ofObject, value: field(3, bytes) }),
  promise: variant(2, { ...ofObject, result: field(3, invocationResultCodec) }),
  invocation: variant(3, {
    id,
    entries,
    metadata: field(3, metadataCodec),
    pin: optional(4, pinCodec),
    runningAtMs: field(5, uint),
    stage: field(6, stageCodec),
  }),
  entries: variant(4, { id, entries, scope: optional(3, string), from: field(4, uint) }),
  sleep: variant(5, { ...openCommand, timeMs: field(3, uint) }),
  "await-promise": variant(6, { ...openCommand, name: field(3, string) }),
  "await-result": variant(7, {
    ...openCommand,
    targetId: field(3, invocationIdCodec),
    notificationType: field(4, uint),
  }),
  wake: variant(8, { id, isReady: field(2, bool) }),
});

export const importBatchFields = { rows: repeated(1, importedRowCodec) };

export const importBatchCodec: Codec<ImportBatch> = message<ImportBatch>(importBatchFields);
