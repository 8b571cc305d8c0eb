import { hasCode, ServerError } from "#core/errors/index";

export interface StoredObject {
  readonly bytes: Uint8Array;
  /**
   * Identifies this content of the object, such as by an ETag. Pass it in `PutOptions.replaces` for
   * a conditional write.
   */
  readonly version: string;
}

export interface ObjectEntry {
  readonly key: string;
  readonly bytes: number;
}

export interface PutOptions {
  /**
   * Makes the write conditional: the object must be at this version, or must not exist if `version`
   * is undefined. Without `replaces`, the write is unconditional.
   */
  readonly replaces?: { readonly version: string | undefined };
  /** SHA-256 of the bytes in hexadecimal, where the caller has it already. */
  readonly sha256?: string;
}

/** Stores objects of bounded size under keys of the form `a/b/c`. */
export interface ObjectStore {
  /** The store's URL for display, without secrets. */
  readonly location: string;
  /**
   * True if the store is part of a simulation, whose virtual clock does not wait for other threads.
   */
  readonly isSimulated?: boolean;
  /**
   * Writes an object as a whole; resolves with its version when it is durable.
   *
   * @throws ServerError `OBJECT_CHANGED` when it is not at the version that `replaces` names,
   *         `OBJECT_STORE_UNAVAILABLE` after the last retry, `OBJECT_STORE_REFUSED`
   */
  put(key: string, bytes: Uint8Array, options?: PutOptions): Promise<string>;
  /**
   * Reads an object. Resolves with undefined if it does not exist.
   * @param bytesMax the largest size that the caller can have written
   * @throws ServerError `SNAPSHOT_DAMAGED` for a larger object, `OBJECT_STORE_UNAVAILABLE`,
   *   `OBJECT_STORE_REFUSED`
   */
  get(key: string, bytesMax: number): Promise<StoredObject | undefined>;
  /** All objects whose key starts with `prefix`, in order of their keys. */
  list(prefix: string): Promise<readonly ObjectEntry[]>;
  /** Names of the folders directly in a folder, such as `b` in `a` for the object `a/b/c`. */
  listFolders(folder: string): Promise<readonly string[]>;
  /** Removes an object, if there is one. */
  delete(key: string): Promise<void>;
  close(): void;
}

/** A listing with more objects than this is an error, since Stet never creates so many. */
export const LISTED_OBJECTS_MAX = 200_000;

/** Escapes a path for a `location`: it stays readable, but parses as a URL to the same path. */
export function escapeUrlPath(path: string): string {
  return path.replace(/[%#?\\]/g, encodeURIComponent);
}

/** The error for an object that exceeds the largest size that Stet can have written for it. */
export function objectTooLargeError(key: string, bytesMax: number): ServerError {
  const message = `"${key}" cannot be used: it has more than ${bytesMax} bytes`;
  return new ServerError("SNAPSHOT_DAMAGED", message, { details: { key } });
}

/** The error for a conditional write whose condition does not hold. */
export function objectChangedError(key: string): ServerError {
  return new ServerError("OBJECT_CHANGED", `Another writer has changed "${key}"`, {
    details: { key },
  });
}

/** Whether an error means that listing is refused. The objects may still be readable. */
export function isListingRefused(error: unknown): boolean {
  return hasCode(error, "OBJECT_STORE_REFUSED") && error.details["key"] === "";
}
