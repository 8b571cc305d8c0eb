import type { Clock } from "#base/clock";
import type { Random } from "#base/random";
import { hasCode } from "#core/errors/index";
import type { ObjectStore } from "./object-store.ts";
import { LIST_PERMISSION } from "./s3-protocol.ts";

export interface DenialCheckOptions {
  readonly store: Pick<ObjectStore, "put" | "delete">;
  /** Whether an object that exists can be read. */
  canRead(key: string): Promise<boolean>;
  /** Nothing may be written, not even for this. */
  readonly isReadOnly: boolean;
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly random: Random;
}

/** How long an answer counts: rights may change. */
const KNOWN_MS = 60_000;
const ID_BYTES = 8;
const UNCLEAR =
  "The object may be missing, or forbidden: S3 says which to those who have the permission " +
  LIST_PERMISSION;
const FORBIDDEN =
  "Nor can an object be read that was just written beside it: this needs the permission " +
  "s3:GetObject";

/**
 * Finds out what S3 means when it denies an object. Without the permission to list, it answers the
 * same for a missing object as for a forbidden one; if an object of our own beside it can be read,
 * it is missing.
 */
export class DenialCheck {
  readonly #options: DenialCheckOptions;
  #advice: Promise<string | undefined> | undefined;
  #untilMs = 0;

  constructor(options: DenialCheckOptions) {
    this.#options = options;
  }

  /** Resolves with what to do if the object may exist; with `undefined` if it is missing. */
  adviceFor(key: string): Promise<string | undefined> {
    const nowMs = this.#options.clock.monotonicMs();
    if (this.#advice !== undefined && nowMs < this.#untilMs) return this.#advice;
    const advice = this.#find(key.slice(0, key.lastIndexOf("/") + 1));
    this.#advice = advice;
    this.#untilMs = nowMs + KNOWN_MS;
    // A store that did not answer is asked again.
    advice.catch(() => {
      if (this.#advice === advice) this.#advice = undefined;
    });
    return advice;
  }

  async #find(folder: string): Promise<string | undefined> {
    const { store, canRead, isReadOnly, random } = this.#options;
    if (isReadOnly) return UNCLEAR;
    const key = `${folder}probe-${Buffer.from(random.nextBytes(ID_BYTES)).toString("hex")}`;
    const bytes = new TextEncoder().encode("Written to see whether objects here can be read.\n");
    try {
      await store.put(key, bytes);
    } catch (error) {
      if (hasCode(error, "OBJECT_STORE_REFUSED")) return UNCLEAR;
      throw error;
    }
    try {
      return (await canRead(key)) ? undefined : FORBIDDEN;
    } finally {
      // One without the right to delete keeps a file of a few bytes.
      await store.delete(key).catch(() => undefined);
    }
  }
}
