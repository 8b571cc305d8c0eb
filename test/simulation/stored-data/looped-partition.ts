import type { AttemptEvent, InvocationRequest } from "#core/model/index";
import type { Command, Effect } from "#core/state-machine/index";
import { effectsOf, type TestPartition } from "#fixtures/partition";
import { invoke, local } from "#fixtures/partition-commands";

/** Delivers the messages that a record sends back to the same partition. */
export class LoopedPartition {
  readonly partition: TestPartition;
  readonly #producer: number;
  #sequence = 0;

  /** @param producer a partition as which no other chapter delivers */
  constructor(partition: TestPartition, producer: number) {
    this.partition = partition;
    this.#producer = producer;
  }

  invoke(name: string, request: Partial<InvocationRequest>): Promise<readonly Effect[]> {
    return this.apply(invoke(local(name), request));
  }

  async attempt(name: string, ...events: readonly AttemptEvent[]): Promise<readonly Effect[]> {
    return this.#deliver(await this.partition.attempt(local(name), ...events));
  }

  async apply(asked: Command): Promise<readonly Effect[]> {
    return this.#deliver(await this.partition.apply(asked));
  }

  async #deliver(effects: readonly Effect[]): Promise<readonly Effect[]> {
    const items = effectsOf(effects, "enqueue-outbox").map(({ message }) => {
      return { sequence: ++this.#sequence, message };
    });
    if (items.length > 0) await this.apply({ kind: "deliver", producer: this.#producer, items });
    return effects;
  }
}
