import { hasCode, ServerError } from "#core/errors/index";

export interface StoredObject {
  readonly bytes: Uint8Array;
  /** Changes with every write of the object; for `PutOptions.replaces`. */
  readonly version: string;
}

export interface ObjectEntry {
  readonly key: string;
  readonly bytes: number;
}

export interface PutOptions {
  /**
   * Writes only if the object is at this version; `undefined` only if there is none. Left out, the
   * object is written whatever is there.
   */
  readonly replaces?: { readonly version: string | undefined };
  /** SHA-256 of the bytes in hexadecimal, where the caller has it already. */
  readonly sha256?: string;
}

/** Keeps objects of bounded size under keys of the form `a/b/c`. */
export interface ObjectStore {
  /** Where it is, for people; without secrets. */
  readonly location: string;
  /** Runs under virtual time, which does not wait for work in other threads. */
  readonly isSimulated?: boolean;
  /**
   * Writes an object as a whole; resolves with its version when it is durable.
   *
   * @throws ServerError `OBJECT_CHANGED` when it is not at the version that `replaces` names,
   *         `OBJECT_STORE_UNAVAILABLE` after the last retry, `OBJECT_STORE_REFUSED`
   */
  put(key: string, bytes: Uint8Array, options?: PutOptions): Promise<string>;
  /**
   * Reads an object; `undefined` when there is none.
   *
   * @param bytesMax a larger object cannot be what was written
   * @throws ServerError `SNAPSHOT_DAMAGED` for a larger one, `OBJECT_STORE_UNAVAILABLE`,
   *         `OBJECT_STORE_REFUSED`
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

/** Objects that one listing may have; more are an error, for nothing here makes so many. */
export const LISTED_OBJECTS_MAX = 200_000;

/** A path as it stands in a `location`: readable, and a URL that leads to the same place. */
export function asUrlPath(path: string): string {
  return path.replace(/[%#?\\]/g, encodeURIComponent);
}

/** The error for an object that is larger than what was written. */
export function tooLarge(key: string, bytesMax: number): ServerError {
  const message = `"${key}" cannot be used: it has more than ${bytesMax} bytes`;
  return new ServerError("SNAPSHOT_DAMAGED", message, { details: { key } });
}

/** The error for a conditional write whose condition does not hold. */
export function objectChanged(key: string): ServerError {
  return new ServerError("OBJECT_CHANGED", `Another writer has changed "${key}"`, {
    details: { key },
  });
}

/** Whether an error says that objects may not be listed; they may be readable all the same. */
export function isListingRefused(error: unknown): boolean {
  return hasCode(error, "OBJECT_STORE_REFUSED") && error.details["key"] === "";
}
