import { readFileSync } from "node:fs";
import packageDescription from "../../package.json" with { type: "json" };

/** The version of this build. */
export const VERSION: string = packageDescription.version;

/** The release of Restate whose clients and tools find here what they expect. */
export const RESTATE_VERSION = "1.8.1";

/**
 * The commit that this build was made of, ending in `-dirty` if files were changed since; empty if
 * that is not known, as when the sources run as they are.
 */
export const REVISION: string = readRevision();

/** Version and revision for people. */
export const BUILD: string = REVISION === "" ? VERSION : `${VERSION} (${REVISION})`;

/** `make build` writes the file beside the bundle. */
function readRevision(): string {
  try {
    return readFileSync(new URL("./revision", import.meta.url), "utf8").trim();
  } catch {
    return "";
  }
}
