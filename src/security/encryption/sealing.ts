import type { ServerError } from "#core/errors/index";
import type { AttemptEvent, ContentOwner } from "#core/model/index";
import type { PartitionState } from "#core/state-machine/index";
import type { SecretCipher } from "#platform/documents/secret-keeper";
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
    this.#sealer = new Sealer(keys, isActive);
    this.opener = new ContentOpener(this.#sealer);
    this.isActive = isActive;
  }

  for(scope: string | undefined): ContentSealer {
    return new ContentSealer(this.#sealer, scope);
  }

  /** For passwords and the like, which documents of the metadata hold. */
  get secrets(): SecretCipher {
    const sealer = this.#sealer;
    return {
      isActive: this.isActive,
      encrypt: (purpose, text) => sealer.sealSecret(purpose, text),
      decrypt: (purpose, encrypted) => sealer.openSecret(purpose, encrypted),
      encryptAsText: (text) => sealer.sealText(undefined, text),
      decryptText: (text) => sealer.openSecretText(text),
    };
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
