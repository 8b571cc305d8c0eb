import { readFileSync } from "node:fs";
import packageDescription from "../../package.json" with { type: "json" };

/** The version of this build. */
export const VERSION: string = packageDescription.version;

/** The Restate version with whose clients and tools Stet is compatible. */
export const RESTATE_VERSION = "1.8.1";

/**
 * The commit of this build, ending in `-dirty` if there were uncommitted changes. Empty if it is
 * unknown, as when running from the sources.
 */
export const REVISION: string = readRevision();

/** The version and revision, for display. */
export const VERSION_WITH_REVISION: string = REVISION === "" ? VERSION : `${VERSION} (${REVISION})`;

/**
 * Reads the commit from the `revision` file that `make build` writes beside the bundle. Returns ""
 * without that file.
 */
function readRevision(): string {
  try {
    return readFileSync(new URL("./revision", import.meta.url), "utf8").trim();
  } catch {
    return "";
  }
}
