/** The library's packages as files, and as a git repository from which npm can install. */
import { copyFileSync, mkdirSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { emptyFolder, OUTPUT, ROOT, VERSION } from "./places.ts";
import { runCommand } from "./run-command.ts";

export const LIBRARY_TARBALL = join(OUTPUT, `stet-library-${VERSION}.tgz`);
export const LIBRARY_WHEEL = join(OUTPUT, `stet_library-${VERSION}-py3-none-any.whl`);
export const LIBRARY_REPOSITORY = join(OUTPUT, "stet-library.git");
export const LIBRARY_TAG = `library-v${VERSION}`;

/** With a fixed author and time, the same package makes the same commit, which lock files name. */
const COMMIT_VARIABLES = {
  GIT_CONFIG_GLOBAL: "/dev/null",
  GIT_AUTHOR_NAME: "Stet",
  GIT_AUTHOR_EMAIL: "",
  GIT_AUTHOR_DATE: "2000-01-01T00:00:00Z",
  GIT_COMMITTER_NAME: "Stet",
  GIT_COMMITTER_EMAIL: "",
  GIT_COMMITTER_DATE: "2000-01-01T00:00:00Z",
};

/** Puts one of the library's packages beside the others. They are those that `stet new` copies. */
export function copyFromBuild(path: string): string {
  mkdirSync(OUTPUT, { recursive: true });
  copyFileSync(join(ROOT, ".build", "library", basename(path)), path);
  return path;
}

/**
 * Makes a repository whose only commit has the built package. npm cannot install from a folder of
 * Stet's repository without the build tools, so the owner pushes the tag of this commit there.
 */
export async function makeLibraryRepository(): Promise<string> {
  const folder = emptyFolder("library");
  const tarball = copyFromBuild(LIBRARY_TARBALL);
  await runCommand("tar", ["--extract", "--strip-components=1", "--file", tarball], { folder });
  const git = (...words: string[]) =>
    runCommand("git", words, { folder, variables: COMMIT_VARIABLES });
  await git("init", "--initial-branch=library");
  await git("add", "--all");
  await git("commit", `--message=stet-library ${VERSION}`);
  await git("tag", LIBRARY_TAG);
  rmSync(LIBRARY_REPOSITORY, { recursive: true, force: true });
  await git("clone", "--bare", ".", LIBRARY_REPOSITORY);
  return LIBRARY_REPOSITORY;
}
