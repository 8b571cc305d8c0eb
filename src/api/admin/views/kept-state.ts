/**
 * A rerun keeps the first steps of an invocation's journal. This checks whether those steps still
 * agree with the current state of the object.
 */
import { findStaleState, type StaleStateValue } from "#core/journal/index";
import { type InvocationId, serviceInstanceKeyOf, shortenText } from "#core/model/index";
import { selectJournalPrefix } from "#core/state-machine/journal-prefix";
import type { InspectedPartition } from "#runtime/partition/index";
import { payloadPreviewOf } from "./payload-preview.ts";

export interface RerunStateQuery {
  readonly id: InvocationId;
  /** Index of the last journal entry that the rerun keeps. */
  readonly from: number;
}

export interface RerunStateComparison {
  /** One readable line for each state key that differs, up to `SHOWN_MAX`. */
  readonly differences: readonly string[];
  /**
   * True if the journal steps that the rerun keeps use the object's state, and another invocation
   * holds its lock and may change it before the rerun starts.
   */
  readonly mayChange: boolean;
}

const SHOWN_MAX = 10;
const SHOWN_BYTES_MAX = 120;

export function compareRerunState(
  partition: InspectedPartition,
  { id, from }: RerunStateQuery,
): Promise<RerunStateComparison> {
  return partition.read((state) => {
    const status = state.invocations.get(id);
    let mayChange = false;
    // An unfinished invocation, or one without a journal, cannot be rerun. Report no differences:
    // the partition refuses the rerun and gives the reason.
    if (status?.kind !== "completed" || status.journalLength === 0) {
      return { differences: [], mayChange };
    }
    const instance = serviceInstanceKeyOf(status.metadata.target);
    const entries = selectJournalPrefix(state.journals, id, from);
    const stale = findStaleState({ id, entries }, from, () => {
      mayChange = state.objects.lock(instance) !== undefined;
      return state.objects.stateValues(instance);
    });
    const more = stale.length > SHOWN_MAX ? [`and ${stale.length - SHOWN_MAX} more`] : [];
    return { differences: [...stale.slice(0, SHOWN_MAX).map(describe), ...more], mayChange };
  });
}

function describe({ name, seen, now }: StaleStateValue): string {
  const key = JSON.stringify(shortenText(name, SHOWN_BYTES_MAX));
  return `${key} was ${seen === "listed" ? "set" : show(seen)}, and is now ${show(now)}`;
}

function show(value: Uint8Array | undefined): string {
  if (value === undefined) return "not set";
  if (value.length === 0) return "empty";
  const { text, isText, isWhole } = payloadPreviewOf(value, SHOWN_BYTES_MAX);
  const line = isText ? text.replace(/\p{Cc}+/gu, " ") : `0x${text}`;
  return isWhole ? line : `${line}… (${value.length} bytes)`;
}
