/** Finds the language and the package manager of an app. It refuses rather than guess. */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { type AddCommandArguments, PACKAGE_MANAGERS, type PackageManager } from "../add-command.ts";
import type { Language } from "../new-command.ts";
import { usageError } from "../operator/operator-error.ts";
import { type AppFiles, readAppFile } from "./app-files.ts";
import type { Environment } from "./run-installer.ts";

/** The files that show which tool manages an app. `stet add` cannot run those in capitals. */
export const LOCK_FILES = {
  typescript: {
    "package-lock.json": "npm",
    "npm-shrinkwrap.json": "npm",
    "pnpm-lock.yaml": "pnpm",
    "yarn.lock": "yarn",
    "bun.lock": "Bun",
    "bun.lockb": "Bun",
    "deno.lock": "Deno",
  },
  python: {
    "uv.lock": "uv",
    "poetry.lock": "Poetry",
    "pdm.lock": "PDM",
    "Pipfile.lock": "Pipenv",
    "requirements.in": "Pip-tools",
  },
} as const satisfies Record<Language, Record<string, string>>;

const MANAGERS: Readonly<Record<Language, readonly PackageManager[]>> = {
  typescript: ["npm", "pnpm", "yarn"],
  python: ["uv", "pip"],
};

/** @throws OperatorError that names the flag with which the user decides */
export function findLanguage(app: AppFiles, given: AddCommandArguments): Language {
  const { language, packageManager } = given;
  if (packageManager !== undefined) {
    const implied = MANAGERS.python.includes(packageManager) ? "python" : "typescript";
    if ((language ?? implied) === implied) return implied;
    throw usageError(`${packageManager} is no package manager for --language ${language}`);
  }
  if (language !== undefined) return language;
  const hasNode = app.packageJson !== undefined;
  const hasPython = app.pyproject !== undefined || app.requirements !== undefined;
  if (hasNode !== hasPython) return hasNode ? "typescript" : "python";
  throw usageError(
    hasNode
      ? `${app.folder} has packages for Node and for Python: add --language typescript or python`
      : `${app.folder} has no package.json, pyproject.toml or requirements.txt: name the app's ` +
          'folder, or add --package-manager. "stet new" creates a project',
  );
}

/** @throws OperatorError that names the flag with which the user decides */
export function findPackageManager(app: AppFiles, language: Language): PackageManager {
  const flag = `--package-manager with one of ${MANAGERS[language].join(", ")}`;
  if (isWorkspaceRoot(app, language)) {
    throw usageError(
      `${app.folder} is the root of a monorepo: name the app's folder, and add ${flag}`,
    );
  }
  const signs = findSigns(app, language);
  const [tool, other] = new Set(signs.values());
  if (tool === undefined) {
    throw usageError(`${app.folder} has no lock file that shows its package manager: add ${flag}`);
  }
  if (other !== undefined) {
    const names = [...signs.keys()].join(" and ");
    throw usageError(`${names} belong to different package managers: add ${flag}`);
  }
  const manager = PACKAGE_MANAGERS.find((each) => each === tool);
  if (manager !== undefined) return manager;
  throw usageError(
    `The app uses ${tool}, which this command cannot run. With --no-install, it copies the ` +
      `library into vendor, and you add that file with ${tool}. Or add ${flag}`,
  );
}

/** Returns the Python whose pip installs the library. @throws OperatorError if there is none */
export function findPython(folder: string, environment: Environment, given?: string): string {
  // The path is relative to the caller's folder, but pip runs in that of the app.
  if (given !== undefined) return given.includes("/") ? resolve(given) : given;
  const places = [".venv", "venv", environment["VIRTUAL_ENV"] || []].flat();
  const found = places.map((place) => resolve(folder, place, "bin", "python")).find(existsSync);
  if (found !== undefined) return found;
  throw usageError(
    `${folder} has no virtual environment, and none is active: create one with ` +
      '"python3 -m venv .venv", or add --python with the path of the Python of the app',
  );
}

/** Returns the tools that the app's files point to, by the names of those files. */
function findSigns(app: AppFiles, language: Language): ReadonlyMap<string, string> {
  const locks = Object.entries<string>(LOCK_FILES[language]);
  const signs = new Map(locks.filter(([file]) => existsSync(join(app.folder, file))));
  if (language === "typescript") {
    const named = app.packageJson?.packageManager;
    const [tool = ""] = typeof named === "string" ? named.split("@") : [];
    if (tool !== "") signs.set('"packageManager" in package.json', tool.replace("bun", "Bun"));
    return signs;
  }
  if (app.pyproject?.tool?.poetry !== undefined) signs.set("[tool.poetry]", "Poetry");
  // The other tools export a requirements.txt, so it means pip only where it is alone.
  if (signs.size === 0 && app.requirements !== undefined) signs.set("requirements.txt", "pip");
  return signs;
}

function isWorkspaceRoot(app: AppFiles, language: Language): boolean {
  if (language === "python") return app.pyproject?.tool?.uv?.workspace !== undefined;
  // A single app keeps the settings of pnpm in this file too, but lists no packages there.
  const listsPackages = (text: string) => /^packages:/m.test(text);
  return (
    app.packageJson?.workspaces !== undefined ||
    readAppFile(app.folder, "pnpm-workspace.yaml", listsPackages) === true
  );
}
