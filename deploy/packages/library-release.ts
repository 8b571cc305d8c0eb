/** The library's packages as files. */
import { copyFileSync, mkdirSync } from "node:fs";
import { basename, join } from "node:path";
import { OUTPUT, ROOT, VERSION } from "./places.ts";

export const LIBRARY_TARBALL = join(OUTPUT, `stet-library-${VERSION}.tgz`);
export const LIBRARY_WHEEL = join(OUTPUT, `stet_library-${VERSION}-py3-none-any.whl`);

/** Puts one of the library's packages beside the others. They are those that `stet add` copies. */
export function copyFromBuild(path: string): string {
  mkdirSync(OUTPUT, { recursive: true });
  copyFileSync(join(ROOT, ".build", "library", basename(path)), path);
  return path;
}
