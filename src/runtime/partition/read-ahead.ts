/**
 * Prefetches the rows that the next records will need, concurrently instead of one by one during
 * apply.
 */

import { type AttemptEvent, isExclusive, serviceInstanceKeyOf } from "#core/model/index";
import { stateKeyOfIndexField } from "#core/model/services/object-settings";
import { prefetchTicketRows } from "#core/state-machine/flow-control/coordinator/read-ahead";
import { hasWaitsFeature } from "#core/state-machine/flow-control/wait-rule";
import type { Command, CommandOf, PartitionState } from "#core/state-machine/index";
import type { CatalogueStep } from "#core/state-machine/objects/catalogue";
import type { PartitionStore } from "#runtime/partition-store/index";

/**
 * Loads the rows that these commands will probably read. When more calls are queued than the caches
 * hold, every call that ends needs the row of the next call. Separate reads would cost one event
 * loop iteration per record, and the replica would fall behind its log.
 */
export async function prefetchRowsForCommands(
  commands: readonly Command[],
  store: PartitionStore,
): Promise<void> {
  await Promise.all(
    commands.map((command) => {
      if (command.kind === "tend-objects") return preloadObjectRows(command.step, store);
      if (command.kind === "deliver")
        return store.readStored((state) => prefetchTicketRows(state, command.items));
      return command.kind === "attempt-event" && store.readStored((state) => touch(state, command));
    }),
  );
}

/**
 * Preloads the rows of the virtual objects that a maintenance step (`tend-objects`) will scan or
 * expire.
 *
 * @param together number of objects whose state is read concurrently; each takes up to two scans
 */
export async function preloadObjectRows(
  step: CatalogueStep,
  store: PartitionStore,
  together = Number.POSITIVE_INFINITY,
): Promise<void> {
  if (step.kind === "follow-rules") return;
  const { objects, catalogue } = store;
  const { epoch = 0, fields = [], pass } = catalogue.services().get(step.service) ?? {};
  const instances = step.kind === "pass" ? step.instances : step.due.map((each) => each.instance);
  await Promise.all([
    objects.preload(instances),
    epoch !== 0 && catalogue.preloadValues(epoch, instances),
  ]);
  const unknown = await store.readStored(() =>
    instances.filter((instance) => !objects.areRowsKnown(instance)),
  );
  const listsKeys = pass?.enqueues === true && hasWaitsFeature(store);
  if (step.kind === "expire" || listsKeys) await objects.preloadPromises(unknown);
  const read = (instance: string): void => {
    if (step.kind === "expire" && step.callee === undefined) objects.expectClear(instance);
    if (step.kind !== "pass") return;
    if (listsKeys && !objects.areRowsKnown(instance)) objects.findKeysToList(instance, false);
    for (const { source } of fields) {
      const name = stateKeyOfIndexField(source);
      if (name !== undefined) objects.stateValue(instance, name);
    }
    objects.hasState(instance);
  };
  const wanted = step.kind === "pass" ? instances : unknown;
  for (let first = 0; first < wanted.length; first += together) {
    const some = wanted.slice(first, first + together);
    await Promise.all(some.map((instance) => store.readStored(() => read(instance))));
  }
}

function touch(state: PartitionState, { invocationId, events }: CommandOf<"attempt-event">): void {
  const status = state.invocations.get(invocationId);
  if (status?.kind !== "invoked") return;
  state.journals.index(invocationId);
  const { target } = status.metadata;
  if (!isExclusive(target)) return;
  const instance = serviceInstanceKeyOf(target);
  const epoch = state.catalogue.services().get(target.service)?.epoch;
  if (epoch) state.catalogue.values(epoch, instance);
  if (!events.some(isEnd)) return;
  state.objects.lock(instance);
  const next = state.objects.inboxHead(instance)?.item;
  if (next?.kind === "invocation") state.invocations.get(next.invocationId);
}

function isEnd({ kind }: AttemptEvent): boolean {
  return kind === "end" || kind === "fail";
}
