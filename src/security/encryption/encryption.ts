import type { ServerError } from "#core/errors/index";
import type { AttemptEvent, EncryptionContext } from "#core/model/index";
import type { PartitionState } from "#core/state-machine/index";
import type { SecretCipher } from "#platform/documents/secret-encryptor";
import { ContentDecryptor } from "./decrypt-contents.ts";
import { decryptedState } from "./decrypted-state.ts";
import { ContentEncryptor } from "./encrypt-contents.ts";
import { Encryptor } from "./encryptor.ts";
import type { KeyRing } from "./key-ring.ts";
import { keyDestroyedError } from "./problems.ts";

/** Encrypts and decrypts contents for the partitions, with the cluster's current keys. */
export class Encryption {
  readonly #encryptor: Encryptor;
  readonly decryptor: ContentDecryptor;
  /** Whether new contents are encrypted, which is so once all nodes can decrypt them. */
  readonly isActive: boolean;
  readonly #views = new WeakMap<PartitionState, PartitionState>();

  constructor(keys: KeyRing | undefined, isActive: boolean, mayCompress?: () => boolean) {
    this.#encryptor = new Encryptor(keys, isActive, mayCompress);
    this.decryptor = new ContentDecryptor(this.#encryptor);
    this.isActive = isActive;
  }

  for(scope: string | undefined): ContentEncryptor {
    return new ContentEncryptor(this.#encryptor, scope);
  }

  /** The cipher for secrets in metadata documents, such as passwords. */
  get secrets(): SecretCipher {
    const encryptor = this.#encryptor;
    return {
      isActive: this.isActive,
      encrypt: (purpose, text) => encryptor.encryptSecret(purpose, text),
      decrypt: (purpose, encrypted) => encryptor.decryptSecret(purpose, encrypted),
      encryptAsText: (text) => encryptor.encryptText(undefined, text),
      decryptText: (text) => encryptor.decryptSecretText(text),
    };
  }

  /** Encrypts the events that a handler reports, before they are written to a log record. */
  events(events: readonly AttemptEvent[], owner: EncryptionContext): readonly AttemptEvent[] {
    if (!this.isActive) return events;
    const encryptor = this.for(owner.scope);
    return events.map((event) => encryptor.event(event, owner));
  }

  /**
   * Returns the reason why a scope's data can be neither read nor written, or undefined if it can.
   */
  problemOf(scope: string | undefined): ServerError | undefined {
    return this.#encryptor.hasKey(scope) ? undefined : keyDestroyedError(scope);
  }

  /**
   * Checks that a scope's encryption key has not been destroyed.
   * @throws ServerError `KEY_DESTROYED`
   */
  requireKey(scope: string | undefined): void {
    const problem = this.problemOf(scope);
    if (problem !== undefined) throw problem;
  }

  /** Returns a view of a partition's tables that decrypts their contents. */
  decrypt(state: PartitionState): PartitionState {
    const known = this.#views.get(state);
    if (known !== undefined) return known;
    const view = decryptedState(state, this.decryptor);
    this.#views.set(state, view);
    return view;
  }
}
