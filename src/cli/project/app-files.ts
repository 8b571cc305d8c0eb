/** Reads the files in which an app lists its dependencies. */
import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { parse } from "smol-toml";
import { decodeText } from "#base/decode-text";
import { errorMessage } from "#base/error-message";
import { usageError } from "../operator/operator-error.ts";

/** A file that the app lacks is undefined. */
export interface AppFiles {
  readonly folder: string;
  readonly packageJson: PackageJson | undefined;
  readonly pyproject: Pyproject | undefined;
  readonly requirements: string | undefined;
}

interface PackageJson {
  readonly type?: unknown;
  readonly packageManager?: unknown;
  readonly workspaces?: unknown;
  readonly dependencies?: object;
  readonly devDependencies?: object;
}

interface Pyproject {
  readonly project?: { readonly dependencies?: unknown };
  readonly tool?: { readonly poetry?: unknown; readonly uv?: { readonly workspace?: unknown } };
}

const FILE_MIB_MAX = 16;

/** @throws OperatorError if the folder is missing, or one of the files is unreadable */
export function readAppFiles(folder: string): AppFiles {
  if (!statSync(folder, { throwIfNoEntry: false })?.isDirectory()) {
    throw usageError(`${folder} is not a folder`);
  }
  return {
    folder,
    packageJson: readAppFile(folder, "package.json", parseObject),
    pyproject: readAppFile(folder, "pyproject.toml", (text) => parse(text) as Pyproject),
    requirements: readAppFile(folder, "requirements.txt", String),
  };
}

/** Returns undefined if there is no such file. @throws OperatorError if it is unreadable */
export function readAppFile<T>(
  folder: string,
  name: string,
  convert: (text: string) => T,
): T | undefined {
  const path = join(folder, name);
  try {
    const stats = statSync(path, { throwIfNoEntry: false });
    if (stats === undefined) return undefined;
    if (stats.size > FILE_MIB_MAX * 1024 * 1024) throw new Error(`it exceeds ${FILE_MIB_MAX} MiB`);
    return convert(decodeText(readFileSync(path)));
  } catch (error) {
    throw usageError(`Cannot read ${path}: ${errorMessage(error)}`);
  }
}

/** Returns the names of the packages that `package.json` lists. */
export function listNodePackages({ packageJson }: AppFiles): readonly string[] {
  return Object.keys({ ...packageJson?.dependencies, ...packageJson?.devDependencies });
}

/** Returns the names of the packages that an app in Python lists, in lower case. */
export function listPythonPackages({ pyproject, requirements = "" }: AppFiles): readonly string[] {
  const lines = [pyproject?.project?.dependencies ?? [], requirements.split(/[\r\n]/)].flat();
  return lines.flatMap((line) => /^[\w.-]+/.exec(String(line).trim().toLowerCase())?.[0] ?? []);
}

function parseObject(text: string): PackageJson {
  const value: unknown = JSON.parse(text);
  if (typeof value === "object" && value !== null && !Array.isArray(value)) return value;
  throw new Error("it is not a JSON object");
}
