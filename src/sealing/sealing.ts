import type { ServerError } from "#errors";
import type { AttemptEvent, ContentOwner } from "#model";
import type { PartitionState } from "#state-machine";
import type { KeyRing } from "./key-ring.ts";
import { ContentOpener } from "./open-contents.ts";
import { openedState } from "./opened-state.ts";
import { lostKey } from "./problems.ts";
import { ContentSealer } from "./seal-contents.ts";
import { Sealer } from "./sealer.ts";

/** How partitions seal and open contents, with the keys that the cluster has now. */
export class Sealing {
  readonly #sealer: Sealer;
  readonly opener: ContentOpener;
  /** New contents are sealed: all nodes can open them. */
  readonly isActive: boolean;
  readonly #views = new WeakMap<PartitionState, PartitionState>();

  constructor(keys: KeyRing | undefined, isActive: boolean) {
    this.#sealer = new Sealer(keys);
    this.opener = new ContentOpener(this.#sealer);
    this.isActive = isActive;
  }

  for(scope: string | undefined): ContentSealer {
    return new ContentSealer(this.#sealer, scope);
  }

  /** A password or the like, as it goes into a document; `opener.text` reads it. */
  secret(text: string): string {
    return this.isActive ? this.for(undefined).text(text) : text;
  }

  /** What a handler of a scope reports, as it goes into the record. */
  events(events: readonly AttemptEvent[], owner: ContentOwner): readonly AttemptEvent[] {
    if (!this.isActive) return events;
    const sealer = this.for(owner.scope);
    return events.map((event) => sealer.event(event, owner));
  }

  /** Why data of a scope can be neither read nor written; undefined if all is well. */
  problemOf(scope: string | undefined): ServerError | undefined {
    return this.#sealer.hasKey(scope) ? undefined : lostKey(scope);
  }

  /** @throws ServerError `KEY_DESTROYED` */
  requireKey(scope: string | undefined): void {
    const problem = this.problemOf(scope);
    if (problem !== undefined) throw problem;
  }

  /** The tables of a partition with contents that can be read. */
  open(state: PartitionState): PartitionState {
    const known = this.#views.get(state);
    if (known !== undefined) return known;
    const view = openedState(state, this.opener);
    this.#views.set(state, view);
    return view;
  }
}
