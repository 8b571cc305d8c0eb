/** Decodes journal entries into the form that the console and clients see. */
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
  decodeCommandDetails,
  payloadOfCommand,
  type StepDetails,
  type StepTarget,
  traitsOfCommand,
} from "./commands.ts";
import { nameOfSignal, toStepOutcome } from "./outcome.ts";
import type { StepKind } from "./step-kinds.ts";

/** The decoded contents of a journal entry. Payloads are views of the entry's body. */
export interface EntryDetails {
  /**
   * The kind of step, or `completion` for an entry that only delivers the result of an earlier
   * command.
   */
  readonly kind: StepKind | "completion";
  /** The ids that link a command to the entries that deliver its results. */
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

/**
 * Decodes a journal entry for display. If its body cannot be decoded, as when another version wrote
 * it, only `kind` is filled in.
 */
export function decodeEntryDetails(
  id: InvocationId,
  { type, body }: Pick<JournalEntry, "type" | "body">,
): EntryDetails {
  const kind = traitsOfCommand(type)?.kind ?? "other";
  try {
    if (isNotificationType(type)) return { ...NOTHING, ...describeNotification(id, body) };
    const completionIds = completionIdsOfCommand(type, body);
    return { ...NOTHING, kind, completionIds, ...decodeCommandDetails(type, body) };
  } catch (error) {
    if (error instanceof WireFormatError) return { ...NOTHING, kind };
    throw error;
  }
}

/**
 * Returns a journal entry's input, or else its result. It finds the same payload as
 * `decodeEntryDetails`, but is much faster.
 */
export function payloadOfEntry({ type, body }: JournalEntry): Uint8Array | undefined {
  try {
    if (!isNotificationType(type)) return payloadOfCommand(type, body);
    return toStepOutcome(decodeNotification(body).result).result;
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
  const outcome = toStepOutcome(result);
  if (id.kind === "signal") {
    const kind = id.signal === CANCEL_SIGNAL ? "cancel" : "signal";
    return { kind, name: nameOfSignal(invocationId, id.signal), ...outcome };
  }
  const callee = result.kind === "invocation-id" && { invocationId: result.invocationId };
  return { kind: "completion", completionIds: [id.completionId], ...outcome, ...callee };
}
