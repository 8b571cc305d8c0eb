/** Builds the view of one object or workflow: its state, lock holder, queue and promises. */

import type { LockWaiterView, ObjectView, PromiseView, StateValue } from "#core/api-types/views";
import {
  formatRfc3339,
  hideSignedTokens,
  type InvocationStatus,
  type ResponseSink,
  serviceInstanceKeyOf,
  stateVersion,
} from "#core/model/index";
import type { InspectedPartition, PartitionState } from "#runtime/partition/index";
import type { SchemaSnapshot } from "#runtime/schema/index";
import { type AttemptInfo, type AttemptInfoLookup, linkToInvocation } from "./invocation-link.ts";
import { type InspectorContext, missingHandlerViewOf } from "./invocation-view.ts";
import { objectExpiryOf } from "./object-expiry.ts";
import { payloadPreviewOf } from "./payload-preview.ts";

interface NamedObject {
  readonly service: string;
  readonly key: string;
  readonly scope: string | null;
}

export interface ObjectViewQuery extends NamedObject {
  readonly previewBytes: number;
}

export interface StateValueQuery extends NamedObject {
  readonly name: string;
}

const VALUES_MAX = 1_000;
const QUEUE_MAX = 100;
const PROMISES_MAX = 1_000;
/** Maximum bytes of values in one response. Further values get only a short preview. */
const SHOWN_BYTES_MAX = 4 * 1024 * 1024;
const LITTLE_BYTES = 120;

function isMissing(
  status: InvocationStatus | undefined,
  attempt: AttemptInfo | undefined,
  schema: SchemaSnapshot,
): boolean {
  return (
    status !== undefined && missingHandlerViewOf(status, attempt, schema)?.is_running === false
  );
}

/** Returns the view of an object. An object that was never used appears empty. */
export async function viewObject(
  partition: InspectedPartition,
  { service, key, scope, previewBytes }: ObjectViewQuery,
  { nowMs, schema, queues }: InspectorContext,
): Promise<ObjectView> {
  const { attemptOf } = partition;
  const instance = serviceInstanceKeyOf({ service, key, scope: scope ?? undefined });
  const { length: waiting } = await queues.read(partition, instance);
  return partition.read((state) => {
    const values = state.objects.stateValues(instance);
    const owner = state.objects.lock(instance);
    const holder = owner && state.invocations.get(owner);
    return {
      as_of: formatRfc3339(nowMs),
      service,
      key,
      scope,
      version: stateVersion(values),
      state: valuesOf(values, previewBytes),
      state_bytes: [...values].reduce((sum, [name, value]) => sum + name.length + value.length, 0),
      has_more_state: values.size > VALUES_MAX,
      holder: (owner && linkToInvocation(state, owner, { attemptOf })) ?? null,
      has_lost_holder: owner !== undefined && isMissing(holder, attemptOf(owner, holder), schema),
      waiting,
      queue: queueOf(state, instance, attemptOf),
      promises: promisesOf(state, instance, previewBytes),
      expiry: objectExpiryOf(state, instance),
    };
  });
}

/** Returns one value of an object's state, or undefined if there is no value with this name. */
export function readStateValue(
  partition: InspectedPartition,
  { service, key, scope, name }: StateValueQuery,
): Promise<Uint8Array | undefined> {
  const instance = serviceInstanceKeyOf({ service, key, scope: scope ?? undefined });
  return partition.read((state) => state.objects.stateValue(instance, name));
}

function valuesOf(
  values: ReadonlyMap<string, Uint8Array>,
  previewBytes: number,
): readonly StateValue[] {
  let left = SHOWN_BYTES_MAX;
  return [...values]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .slice(0, VALUES_MAX)
    .map(([name, value]) => {
      const shown = Math.min(previewBytes, Math.max(LITTLE_BYTES, left));
      const { text, isText, isWhole } = payloadPreviewOf(value, shown);
      left -= text.length;
      return { name, value: text, bytes: value.length, is_text: isText, is_whole: isWhole };
    });
}

function queueOf(
  state: PartitionState,
  instance: string,
  attemptOf: AttemptInfoLookup,
): readonly LockWaiterView[] {
  const queue: LockWaiterView[] = [];
  for (const item of state.objects.inbox(instance, QUEUE_MAX).values()) {
    if (item.kind === "mutation") queue.push({ kind: "state-change" });
    else {
      const link = linkToInvocation(state, item.invocationId, { attemptOf });
      if (link !== undefined) queue.push({ kind: "invocation", ...link });
    }
  }
  return queue;
}

function promisesOf(
  state: PartitionState,
  instance: string,
  previewBytes: number,
): readonly PromiseView[] {
  return [...state.objects.promises(instance)].slice(0, PROMISES_MAX).map(([name, promise]) => {
    const { result, listeners, listenerPage } = promise;
    const isRejected = result?.kind === "failure";
    return {
      name,
      state: result === undefined ? "open" : isRejected ? "rejected" : "resolved",
      value: result?.kind === "success" ? payloadPreviewOf(result.value, previewBytes).text : null,
      failure: isRejected
        ? { code: result.failure.code, message: hideSignedTokens(result.failure.message) }
        : null,
      waiting: listeners.length + listenersOn(state, listenerPage),
    };
  });
}

function listenersOn(state: PartitionState, firstPage: number | undefined): number {
  let count = 0;
  for (let page = firstPage; page !== undefined;) {
    const sinks: readonly ResponseSink[] = state.sinkPages.get(page);
    const next = sinks.find((sink) => sink.kind === "page");
    count += sinks.length - (next === undefined ? 0 : 1);
    page = next?.page;
  }
  return count;
}
