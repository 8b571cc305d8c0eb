/** What each package manager needs to install the library's file, and to record it. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { decodeText, detectTextEncoding } from "#base/decode-text";
import type { PackageManager } from "../add-command.ts";
import { usageError } from "../operator/operator-error.ts";
import { type AppFiles, listNodePackages } from "./app-files.ts";
import { findPython } from "./find-manager.ts";
import type { Environment } from "./run-installer.ts";
import { readTemplate } from "./templates.ts";

export interface InstallPlan {
  /** The file that lists the app's dependencies. */
  readonly manifest: string;
  /** Its new content, if the package manager does not write it. */
  readonly content?: Buffer;
  readonly commands: readonly (readonly string[])[];
}

const SDK = "@restatedev/restate-sdk";
const ADD = {
  npm: ["npm", "install", "--no-fund", "--no-audit"],
  pnpm: ["pnpm", "add", "--ignore-workspace-root-check"],
  yarn: ["yarn", "add"],
} as const;
/** A requirement names the library by its name, by its wheel, or by a git address. */
const SPELLINGS = [
  /stet[-_.]library(?![\w.-])/,
  /[^#\s]*stet_library-\d/,
  /(?:-e )?git\+\S*src\/libraries\/python/,
].map(({ source }) => source);
/** Matches such a requirement, up to its markers or its comment. */
const REQUIREMENT = new RegExp(
  `^[ \\t]*(?:${SPELLINGS.join("|")}).*?(?=[ \\t]*(?:;|[ \\t]#|$))`,
  "gim",
);

/**
 * @param library the path of the library's file in the app
 * @throws OperatorError if the app lacks what the package manager needs
 */
export function planInstall(
  app: AppFiles,
  manager: PackageManager,
  library: string,
  given: { readonly environment: Environment; readonly python?: string },
): InstallPlan {
  if (manager === "pip") {
    return planForPip(app, library, findPython(app.folder, given.environment, given.python));
  }
  if (given.python !== undefined) throw usageError(`--python is for pip, and not for ${manager}`);
  const manifest = manager === "uv" ? "pyproject.toml" : "package.json";
  // The package manager would change the manifest of a folder above.
  if (!existsSync(join(app.folder, manifest))) {
    throw usageError(`${app.folder} has no ${manifest}, which ${manager} needs`);
  }
  if (manager === "uv") return { manifest, commands: [["uv", "add", `./${library}`]] };
  // The SDK is a peer of the library, which Yarn does not install. The app owns its version.
  const sdk = listNodePackages(app).includes(SDK) ? [] : [`${SDK}@${readSdkVersion()}`];
  return { manifest, commands: [[...ADD[manager], `stet-library@file:${library}`, ...sdk]] };
}

/** Returns the version of the SDK with which a new project starts. */
function readSdkVersion(): string {
  const files = readTemplate("greeter", "typescript", { name: "", library: "" });
  return JSON.parse(files.get("package.json") ?? "").dependencies[SDK];
}

function planForPip(app: AppFiles, library: string, python: string): InstallPlan {
  const manifest = "requirements.txt";
  if (/^[^#\r\n]*--(hash|require-hashes)\b/m.test(app.requirements ?? "")) {
    throw usageError(
      `A tool has written ${manifest}, since it has hashes. With --no-install, this command ` +
        "copies the library into vendor, and you add that file with the tool",
    );
  }
  const before =
    app.requirements === undefined ? Buffer.alloc(0) : readFileSync(join(app.folder, manifest));
  const pip = [python, "-m", "pip", "install", "--quiet", "--disable-pip-version-check"];
  return {
    manifest,
    content: encodeLike(before, withRequirement(decodeText(before), `./${library}`)),
    commands: [
      [...pip, "-r", manifest],
      // pip keeps an installed package of the same version, even if it is another build.
      [...pip, "--force-reinstall", "--no-deps", `./${library}`],
    ],
  };
}

/** Replaces the library's requirement, and keeps its extras. If there is none, it appends one. */
function withRequirement(text: string, wheel: string): string {
  if (text.search(REQUIREMENT) >= 0) {
    return text.replace(REQUIREMENT, (old) => wheel + (/\[[\w, -]+\]/.exec(old)?.[0] ?? ""));
  }
  const [lineEnd = "\n"] = /\r\n?|\n/.exec(text) ?? [];
  return `${text}${/[^\r\n]$/.test(text) ? lineEnd : ""}${wheel}${lineEnd}`;
}

/** Keeps the encoding of a file. In PowerShell, `pip freeze >` writes UTF-16. */
function encodeLike(original: Buffer, text: string): Buffer {
  const encoding = detectTextEncoding(original);
  const hasMark = new TextDecoder(encoding, { ignoreBOM: true }).decode(original)[0] === "\uFEFF";
  const marked = hasMark ? `\uFEFF${text}` : text;
  if (encoding === "utf-8") return Buffer.from(marked);
  const bytes = Buffer.from(marked, "utf16le");
  return encoding === "utf-16be" ? bytes.swap16() : bytes;
}
