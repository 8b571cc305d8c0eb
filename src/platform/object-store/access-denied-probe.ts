import type { Clock } from "#base/clock";
import type { Random } from "#base/random";
import { hasCode } from "#core/errors/index";
import type { ObjectStore } from "./object-store.ts";
import { LIST_PERMISSION } from "./s3-protocol.ts";

export interface AccessDeniedProbeOptions {
  readonly store: Pick<ObjectStore, "put" | "delete">;
  /** Tries to read an object that is known to exist, and returns whether that is permitted. */
  canRead(key: string): Promise<boolean>;
  /** If true, nothing may be written, not even a probe object. */
  readonly isReadOnly: boolean;
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly random: Random;
}

/** How long the result of a probe is cached, since permissions may change. */
const KNOWN_MS = 60_000;
const ID_BYTES = 8;
const UNCLEAR =
  "The object may be missing, or forbidden: S3 says which to those who have the permission " +
  LIST_PERMISSION;
const FORBIDDEN =
  "Nor can an object be read that was just written beside it: this needs the permission " +
  "s3:GetObject";

/**
 * Determines whether an S3 "access denied" means that the object is missing. Without the permission
 * to list, S3 responds the same for a missing object as for a forbidden one. So this writes a probe
 * object into the same folder: if the probe can be read, the denied object is missing.
 */
export class AccessDeniedProbe {
  readonly #options: AccessDeniedProbeOptions;
  #advice: Promise<string | undefined> | undefined;
  #untilMs = 0;

  constructor(options: AccessDeniedProbeOptions) {
    this.#options = options;
  }

  /**
   * Checks a denied read. Resolves with advice for the operator if the object may exist, or with
   * undefined if it is missing.
   */
  adviceFor(key: string): Promise<string | undefined> {
    const nowMs = this.#options.clock.monotonicMs();
    if (this.#advice !== undefined && nowMs < this.#untilMs) return this.#advice;
    const advice = this.#find(key.slice(0, key.lastIndexOf("/") + 1));
    this.#advice = advice;
    this.#untilMs = nowMs + KNOWN_MS;
    // Do not cache a failed check.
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
      // Without the permission to delete, a probe of a few bytes stays behind.
      await store.delete(key).catch(() => undefined);
    }
  }
}
