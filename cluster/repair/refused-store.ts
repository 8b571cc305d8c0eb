/** Tells a store that this process may not open from one that is damaged. */
import { dirname } from "node:path";
import { ClusterError } from "#base/cluster-error";
import { errorMessage } from "#base/error-message";

const LOCKED = /While lock file|lock hold by/;
const FORBIDDEN = /Permission denied|Operation not permitted|Read-only file system/;

/**
 * Ends the start if a store did not open for a reason that no repair may get around.
 * @throws ClusterError `DATA_DIRECTORY_LOCKED`, or the error itself if access is forbidden
 */
export function throwIfRefused(error: unknown, enginePath: string): void {
  const text = errorMessage(error);
  if (FORBIDDEN.test(text)) throw error;
  if (!LOCKED.test(text)) return;
  const directory = dirname(enginePath);
  throw new ClusterError(
    "DATA_DIRECTORY_LOCKED",
    `The data directory "${directory}" is in use by another process, which may run in another ` +
      `container (${text}). Stop that process first, or give this node a directory of its own, ` +
      "with node-name or base-dir",
    { details: { directory } },
  );
}
