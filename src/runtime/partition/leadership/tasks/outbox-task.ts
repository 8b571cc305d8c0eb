import type { LeaderTask, LeaderTaskContext } from "../leader-task.ts";
import { OutboxShuffle } from "../outbox-shuffle.ts";

/** Sends the messages of the outbox to their partitions. */
export function outboxTask(
  context: LeaderTaskContext,
): LeaderTask & { readonly shuffle: OutboxShuffle } {
  const { partitionId, store, services, onError } = context;
  const shuffle = new OutboxShuffle({
    scheduler: services.scheduler,
    onError,
    memory: services.outboxMemory,
    partitionOf: (id) => services.partitionOf(id),
    flush: () => services.flush(),
    stored: (from) => services.tables(partitionId).outbox(from),
    deliver: (receiver, items, outcome) => {
      const cut = store.cut?.number;
      const command = { kind: "deliver", producer: partitionId, items, cut } as const;
      return services.deliver(receiver, command, outcome);
    },
    onSent: (count) => services.metrics.onShuffled(partitionId, count),
    truncate: (upTo, cut) => context.propose({ kind: "truncate-outbox", upTo, cut }),
  });
  return {
    shuffle,
    effectKinds: ["enqueue-outbox"],
    start: (written) => shuffle.start(store.outbox.numbers, written),
    onEffect(effect) {
      if (effect.kind === "enqueue-outbox") shuffle.add(effect.sequence, effect.message);
    },
    close: () => shuffle.close(),
  };
}
