/** Entries of a journal, as pages and clients are told. */
import { WireFormatError } from "#base/byte-reader";
import {
  CANCEL_SIGNAL,
  completionIdsOfCommand,
  decodeNotification,
  type Failure,
  type InvocationId,
  isNotificationType,
  type JournalEntry,
} from "#core/model/index";
import {
  describeCommand,
  payloadOfCommand,
  type StepDetails,
  type StepTarget,
  traitsOf,
} from "./commands.ts";
import { nameOfSignal, outcomeOf } from "./outcome.ts";
import type { StepKind } from "./step-kinds.ts";

/** What an entry says; payloads are views of its body. */
export interface EntryDetails {
  /** A completion is no step of its own: it belongs to a command. */
  readonly kind: StepKind | "completion";
  /** What a command asked for and what comes of it have one of these in common. */
  readonly completionIds: readonly number[];
  readonly name: string;
  readonly input: Uint8Array | undefined;
  readonly result: Uint8Array | undefined;
  readonly failure: Failure | undefined;
  readonly target: StepTarget | undefined;
  readonly invocationId: string | undefined;
  readonly untilMs: number | undefined;
}

const NOTHING: Omit<EntryDetails, "kind"> = {
  completionIds: [],
  name: "",
  input: undefined,
  result: undefined,
  failure: undefined,
  target: undefined,
  invocationId: undefined,
  untilMs: undefined,
};

/** Describes an entry; of one whose bytes another version has written, only what it is. */
export function describeEntry(
  id: InvocationId,
  { type, body }: Pick<JournalEntry, "type" | "body">,
): EntryDetails {
  const kind = traitsOf(type)?.kind ?? "other";
  try {
    if (isNotificationType(type)) return { ...NOTHING, ...describeNotification(id, body) };
    const completionIds = completionIdsOfCommand(type, body);
    return { ...NOTHING, kind, completionIds, ...describeCommand(type, body) };
  } catch (error) {
    if (error instanceof WireFormatError) return { ...NOTHING, kind };
    throw error;
  }
}

/** The input or else the result that `describeEntry` finds, at a fraction of its cost. */
export function payloadOf({ type, body }: JournalEntry): Uint8Array | undefined {
  try {
    if (!isNotificationType(type)) return payloadOfCommand(type, body);
    return outcomeOf(decodeNotification(body).result).result;
  } catch (error) {
    if (error instanceof WireFormatError) return undefined;
    throw error;
  }
}

function describeNotification(
  invocationId: InvocationId,
  body: Uint8Array,
): Omit<StepDetails, "kind"> & Pick<EntryDetails, "kind"> & Partial<EntryDetails> {
  const { id, result } = decodeNotification(body);
  const outcome = outcomeOf(result);
  if (id.kind === "signal") {
    const kind = id.signal === CANCEL_SIGNAL ? "cancel" : "signal";
    return { kind, name: nameOfSignal(invocationId, id.signal), ...outcome };
  }
  const callee = result.kind === "invocation-id" && { invocationId: result.invocationId };
  return { kind: "completion", completionIds: [id.completionId], ...outcome, ...callee };
}
