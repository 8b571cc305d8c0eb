import { join } from "node:path";
import type { StetConfiguration } from "#platform/config/index";

/** Returns the folder in which a restore keeps its temporary files. */
export function scratchFolderOf({ node }: StetConfiguration): string {
  return join(node.baseFolder, node.folderName, "resize");
}
