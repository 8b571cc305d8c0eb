import { errorMessage } from "./error-message.ts";

const NO_SPACE = /ENOSPC|EDQUOT|No space left on device|Disk quota exceeded/;

/**
 * The store could not be read or written. That is a fault of the node, and never of the call that
 * met it. RocksDB's binding drops the status of an error, so nothing depends on the reason.
 */
export class StoreFailure extends Error {
  override readonly name = "StoreFailure";

  constructor(cause: unknown) {
    super(errorMessage(cause), { cause });
  }
}

/** True if an error, or one of its causes, is a `StoreFailure`. */
export function isStoreFailure(error: unknown): boolean {
  return error instanceof StoreFailure || (error instanceof Error && isStoreFailure(error.cause));
}

/** True if the operating system or the store reports a full disk, which a node waits out. */
export function isDiskFull(error: unknown): boolean {
  return NO_SPACE.test(String(error));
}
