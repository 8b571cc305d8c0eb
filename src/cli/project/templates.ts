/** The templates of `stet new`. Their files are in `../templates`. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { VERSION } from "#platform/version";
import type { Language, TemplateName } from "../new-command.ts";

export interface ProjectTemplate {
  /** Commands that install the dependencies, in order. */
  readonly install: readonly (readonly string[])[];
  /** The main source file, which the user edits first. */
  readonly main: string;
  /** Whether it has a web page, which needs a copy of `stet-library/page`. */
  readonly hasPage: boolean;
}

const NPM = [["npm", "install", "--no-fund", "--no-audit"]];
const PIP = [
  ["python3", "-m", "venv", ".venv"],
  [".venv/bin/python", "-m", "pip", "install", "--quiet", "-r", "requirements.txt"],
];

export const PROJECT_TEMPLATES = {
  greeter: {
    typescript: { main: "src/app.ts", install: NPM, hasPage: false },
    python: { main: "app.py", install: PIP, hasPage: false },
  },
  agent: {
    typescript: { main: "src/app.ts", install: NPM, hasPage: true },
    python: { main: "app.py", install: PIP, hasPage: true },
  },
} as const satisfies Record<TemplateName, Record<Language, ProjectTemplate>>;

const IS_BUNDLE = !import.meta.url.endsWith(".ts");
const TEMPLATES = fileURLToPath(
  new URL(IS_BUNDLE ? "./templates" : "../templates", import.meta.url),
);

/**
 * Returns the texts of a project by their paths: those of `common`, and those of its language,
 * which win. `{{name}}` stands for the project's name, `{{library}}` for the path of the library's
 * file, and `{{version}}` for the version of Stet.
 */
export function readTemplate(
  template: TemplateName,
  language: Language,
  { name, library }: { readonly name: string; readonly library: string },
): ReadonlyMap<string, string> {
  const common = join(TEMPLATES, template, "common");
  const folders = [...(existsSync(common) ? [common] : []), join(TEMPLATES, template, language)];
  const files = new Map<string, string>();
  for (const folder of folders) {
    for (const entry of readdirSync(folder, { recursive: true, withFileTypes: true })) {
      if (!entry.isFile()) continue;
      const path = join(entry.parentPath, entry.name);
      const text = readFileSync(path, "utf8");
      files.set(
        // The build adds this ending to the files that npm would drop, such as `.gitignore`.
        path.slice(folder.length + 1).replace(/\.packed$/, ""),
        text
          .replaceAll("{{name}}", name)
          .replaceAll("{{library}}", library)
          .replaceAll("{{version}}", VERSION),
      );
    }
  }
  return files;
}
