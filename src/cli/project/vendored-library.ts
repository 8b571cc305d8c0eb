/** The library is in no registry, so `stet new` and `stet add` copy it into the project. */
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { VERSION } from "#platform/version";
import type { Language } from "../new-command.ts";

export interface VendoredFile {
  /** The path in the project. */
  readonly path: string;
  readonly content: Buffer;
}

export const VENDOR_FOLDER = "vendor";
/** Matches the name of the library's file of any build. */
export const LIBRARY_FILES = {
  typescript: /^stet-library-\d.*\.tgz$/,
  python: /^stet_library-\d.*\.whl$/,
} as const satisfies Record<Language, RegExp>;

const IS_BUNDLE = !import.meta.url.endsWith(".ts");
/** The build puts the library's packages here. */
const BUILT = fileURLToPath(
  new URL(IS_BUNDLE ? "./library" : "../../../.build/library", import.meta.url),
);
const DIGEST_LENGTH = 8;

/**
 * Returns the library's package. Its name has a digest, since builds of one version differ, and
 * package managers would take a file of a known name from their caches.
 */
export function readLibrary(language: Language, built = BUILT): VendoredFile {
  // A wheel has a place for this, its build tag, which must begin with a digit.
  const [start, separator, end] =
    language === "python"
      ? [`stet_library-${VERSION}`, "-0", "-py3-none-any.whl"]
      : [`stet-library-${VERSION}`, "-", ".tgz"];
  const content = readFileSync(join(built, start + end));
  const digest = createHash("sha256").update(content).digest("hex").slice(0, DIGEST_LENGTH);
  return { path: `${VENDOR_FOLDER}/${start}${separator}${digest}${end}`, content };
}

/** Returns `stet-library/page` for web pages without a bundler. */
export function readPageModule(built = BUILT): VendoredFile {
  return { path: "public/stet-page.js", content: readFileSync(join(built, "stet-page.js")) };
}
