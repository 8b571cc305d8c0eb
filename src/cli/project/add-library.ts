/** `stet add`: puts the library into an existing app, or updates it there. */
import { spawnSync } from "node:child_process";
import { existsSync, readdirSync, rmSync } from "node:fs";
import { basename, dirname, join, relative, resolve } from "node:path";
import { errorMessage } from "#base/error-message";
import { VERSION } from "#platform/version";
import type { AddCommandArguments, PackageManager } from "../add-command.ts";
import type { Language } from "../new-command.ts";
import { printFailure } from "../operator/command-io.ts";
import { type ExitCode, OperatorError } from "../operator/operator-error.ts";
import type { Terminal } from "../operator/terminal.ts";
import { readAppFile, readAppFiles } from "./app-files.ts";
import { FileSnapshot } from "./file-snapshot.ts";
import { findLanguage, findPackageManager, LOCK_FILES } from "./find-manager.ts";
import { findMounts, type Mount } from "./mount-lines.ts";
import { type InstallPlan, planInstall } from "./plan-install.ts";
import { type Environment, runInstaller } from "./run-installer.ts";
import {
  LIBRARY_FILES,
  readLibrary,
  readPageModule,
  VENDOR_FOLDER,
  type VendoredFile,
} from "./vendored-library.ts";

export interface AddOptions extends AddCommandArguments {
  readonly environment: Environment;
  readonly terminal: Pick<Terminal, "print" | "note">;
  /** The folder with the built library. By default, it is that of this installation. */
  readonly library?: string;
}

/** `--json` prints this. Its paths are relative to the app's folder. */
interface AddResult {
  readonly version: string;
  readonly language: Language;
  /** It is null with `--no-install`. */
  readonly package_manager: PackageManager | null;
  readonly file: string;
  /** The files that the command has written or removed. */
  readonly changed: readonly string[];
  readonly mounts: readonly Mount[];
}

const GIT_MS_MAX = 10_000;

/** Adds the library, prints the result or the failure, and returns the exit code. */
export function runAddCommand(options: AddOptions): ExitCode {
  const { terminal, json = false } = options;
  try {
    const result = addLibrary({ ...options, folder: resolve(options.folder) });
    terminal.print(json ? JSON.stringify(result, undefined, 2) : describe(result));
    return 0;
  } catch (error) {
    return printFailure(terminal, error, json);
  }
}

function addLibrary(options: AddOptions): AddResult {
  const { folder } = options;
  const app = readAppFiles(folder);
  const language = findLanguage(app, options);
  const manager = options.install
    ? (options.packageManager ?? findPackageManager(app, language))
    : undefined;
  const library = readLibrary(language, options.library);
  const plan = manager && planInstall(app, manager, library.path, options);
  const page = readPageModule(options.library);
  const files = existsSync(join(folder, page.path)) ? [library, page] : [library];
  if (plan?.content !== undefined) files.push({ path: plan.manifest, content: plan.content });
  const outdated = plan === undefined ? [] : findOutdated(folder, language, plan, library);
  const own = [...files.map(({ path }) => path), plan?.manifest ?? [], outdated].flat();
  const snapshot = new FileSnapshot([
    ...own.map((path) => join(folder, path)),
    ...listLockFiles(folder, language),
  ]);
  const listChanged = () => snapshot.listChanged().map((path) => relative(folder, path));
  try {
    for (const { path, content } of files) snapshot.write(join(folder, path), content);
    if (plan !== undefined) install(plan, library, options);
    for (const path of outdated) rmSync(join(folder, path));
  } catch (cause) {
    snapshot.restore();
    throw installFailure(cause, listChanged(), manager);
  }
  warnIfIgnored(library, options);
  return {
    version: VERSION,
    language,
    package_manager: manager ?? null,
    file: library.path,
    changed: listChanged(),
    mounts: findMounts(app, language),
  };
}

/** Returns the app's copies of other builds of the library, as far as its manifest names them. */
function findOutdated(
  folder: string,
  language: Language,
  { manifest }: InstallPlan,
  library: VendoredFile,
): string[] {
  const text = readAppFile(folder, manifest, String) ?? "";
  return [VENDOR_FOLDER, "."]
    .filter((place) => existsSync(`${join(folder, place)}/`))
    .flatMap((place) => readdirSync(join(folder, place)).map((name) => join(place, name)))
    .filter((path) => LIBRARY_FILES[language].test(basename(path)))
    .filter((path) => path !== library.path && text.includes(path));
}

/** Lists the lock files that an install may write. A monorepo has its own in a folder above. */
function listLockFiles(folder: string, language: Language): string[] {
  const here = Object.keys(LOCK_FILES[language]).map((name) => join(folder, name));
  const above = dirname(folder);
  const isTop = above === folder || existsSync(join(folder, ".git"));
  return isTop ? here : [...here, ...listLockFiles(above, language)];
}

function install(plan: InstallPlan, library: VendoredFile, options: AddOptions): void {
  const { folder: cwd, environment: env, terminal } = options;
  for (const words of plan.commands) {
    terminal.note(`Running ${words.join(" ")}`);
    // The package manager prints to stderr, so that stdout has only the result.
    const reason = runInstaller(words, { cwd, env, stdio: ["inherit", 2, 2] });
    if (reason !== undefined) throw new Error(`The install failed: ${reason}`);
  }
  // A setting such as npm's `save=false` makes an install succeed that no clone could repeat.
  if (!readAppFile(cwd, plan.manifest, (text) => text.includes(library.path))) {
    throw new Error(`The package manager has not written the library into ${plan.manifest}`);
  }
}

function installFailure(cause: unknown, changed: readonly string[], manager?: PackageManager) {
  const files =
    changed.length === 0
      ? "The app's manifest, lock file and vendor are as they were"
      : `These files have changed, and cannot be restored: ${changed.join(", ")}`;
  const packages = manager ? `. If ${manager} has changed installed packages, install again` : "";
  const message = `${errorMessage(cause)}. ${files}${packages}`;
  return new OperatorError("INSTALL_FAILED", message, { cause });
}

/** The usual `.gitignore` for Node has `*.tgz`, and many have `vendor`. */
function warnIfIgnored({ path }: VendoredFile, { folder, environment, terminal }: AddOptions) {
  const place = { cwd: folder, env: environment, stdio: "ignore", timeout: GIT_MS_MAX } as const;
  if (spawnSync("git", ["check-ignore", "--quiet", path], place).status !== 0) return;
  terminal.note(`Git ignores the library, but each clone needs it. Run: git add --force ${path}`);
}

function describe({ version, package_manager, file, changed, mounts }: AddResult): string {
  const head =
    package_manager === null
      ? `stet-library ${version} is in ${file}. Add that file with your package manager.`
      : `The app has stet-library ${version}, from ${file}.`;
  const changes =
    changed.length === 0 ? "No file has changed." : `Commit these changes: ${changed.join(", ")}`;
  const snippets = mounts.map(({ framework, place, lines }) => {
    const purpose = framework === null ? "serve your handlers" : `mount handlers in ${framework}`;
    const code = lines.map((line) => `  ${line}`).join("\n");
    return `To ${purpose}, put these lines into ${place}:\n\n${code}`;
  });
  const end = `"services" is the list of your services. Then run "${mounts[0]?.command}".`;
  return [`${head}\n${changes}`, ...snippets, end].join("\n\n");
}
