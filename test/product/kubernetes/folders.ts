/** Names the folders of a run. */
import { join } from "node:path";
import { ROOT } from "../../../deploy/packages/places.ts";

/** Programs and the builds of other revisions stay here from run to run. */
export const CACHE = join(ROOT, ".build", "kubernetes");
export const CONDA = join(CACHE, "conda");
export const DEBIAN = join(CACHE, "debian");
/** The logs of all programs and pods stay here until the next run. */
export const LOGS = join(CACHE, "logs");
/** A run writes all else here, and removes it at its end. */
export const STATE = join(CACHE, "state");
