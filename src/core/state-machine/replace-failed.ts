/** Frees the id of a failed invocation for its rerun, within the record that starts the rerun. */
import { ByteReader } from "#base/byte-reader";
import {
  COMMAND_TYPES,
  type CompletedStatus,
  type InvocationId,
  isWorkflowRun,
  NOTIFICATION_TYPES,
  resultCompletionIdOf,
  serviceInstanceKeyOf,
} from "#core/model/index";
import { clearWorkflowState, purgeResult } from "./completion.ts";
import { entriesOfTypes } from "./journal-selection.ts";
import { noteEarlyPurge } from "./lineage.ts";
import { readNotificationHead } from "./notification-head.ts";
import type { NotificationKey } from "./partition-state.ts";
import type { Turn } from "./turn.ts";

const PROMISE_NAME_TAG = 0x0a;
const COMPLETIONS_OF_PROMISES = entriesOfTypes(
  COMMAND_TYPES.completePromise,
  NOTIFICATION_TYPES.completePromise,
);

/**
 * Removes a failed invocation. A workflow keeps the promises that others have completed, since a
 * webhook does not come again. It reopens those that its repeated steps have completed, which would
 * otherwise fail. If all its steps repeat, it begins without state, as its first run did.
 *
 * @param from the index of the last journal entry that the rerun keeps
 */
export function removeForRerun(
  turn: Turn,
  id: InvocationId,
  status: CompletedStatus,
  from: number,
): void {
  const { target } = status.metadata;
  if (isWorkflowRun(target)) {
    for (const name of promisesCompletedAfter(turn, id, from)) {
      turn.state.objects.setPromise(serviceInstanceKeyOf(target), name, {
        result: undefined,
        listeners: [],
        listenerPage: undefined,
        isRestricted: undefined,
      });
    }
    if (from === 0) clearWorkflowState(turn, id, target);
  }
  noteEarlyPurge(turn, status.metadata);
  purgeResult(turn, id, status);
}

function promisesCompletedAfter({ state }: Turn, id: InvocationId, index: number): string[] {
  const names = new Map<NotificationKey, string>();
  const query = { from: index + 1, filter: COMPLETIONS_OF_PROMISES };
  for (const { type, body } of state.journals.select(id, query)) {
    if (type === COMMAND_TYPES.completePromise) {
      names.set(resultCompletionIdOf(body), promiseNameOf(body));
    } else {
      const { key, outcome } = readNotificationHead(body);
      // The command has failed if the promise had a result already.
      if (outcome === "failure") names.delete(key);
    }
  }
  return [...names.values()];
}

/** Reads only the name, so that no form of the command's result can stop a replica. */
function promiseNameOf(body: Uint8Array): string {
  const reader = new ByteReader(body);
  let name = "";
  while (reader.hasMore) {
    const tag = reader.readTag();
    if (tag === PROMISE_NAME_TAG) name = reader.readString();
    else reader.skip(tag);
  }
  return name;
}
