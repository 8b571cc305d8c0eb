/** `stet new`: generates a project folder with a first service. */
import { existsSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { basename, delimiter, dirname, join, relative, resolve } from "node:path";
import type { Language, TemplateName } from "../new-command.ts";
import { type Environment, runInstaller } from "./run-installer.ts";
import { PROJECT_TEMPLATES, type ProjectTemplate, readTemplate } from "./templates.ts";
import { readLibrary, readPageModule } from "./vendored-library.ts";

export interface NewProjectOptions {
  readonly folder: string;
  readonly language: Language;
  readonly template: TemplateName;
  /** The folder with the built library. By default, it is that of this installation. */
  readonly library?: string;
  /** Whether to install the project's dependencies. */
  readonly installs: boolean;
  readonly environment: Environment;
  readonly write: (text: string) => void;
}

/** Entries that a folder may have and still count as empty: Git's folder, and metadata of macOS. */
const NO_CONTENT = new Set([".git", ".DS_Store"]);

/** Creates the project, and returns the exit code. */
export function createProject(options: NewProjectOptions): 0 | 1 {
  const { folder, language, installs, environment, write, library } = options;
  const path = resolve(folder);
  const template = withPackageManager(PROJECT_TEMPLATES[options.template][language], environment);
  mkdirSync(path, { recursive: true });
  if (readdirSync(path).some((name) => !NO_CONTENT.has(name))) {
    write(`There is something in ${path} already: name a new folder\n`);
    return 1;
  }
  // Make the name valid for npm.
  const name =
    basename(path)
      .toLowerCase()
      .replaceAll(/[^a-z0-9-]+/g, "-") || "service";
  // Everything is read first, so that a damaged installation leaves no half project.
  const vendored = readLibrary(language, library);
  const texts = readTemplate(options.template, language, { name, library: vendored.path });
  const files = new Map<string, string | Buffer>(texts);
  for (const file of template.hasPage ? [vendored, readPageModule(library)] : [vendored])
    files.set(file.path, file.content);
  for (const [file, content] of files) {
    mkdirSync(dirname(join(path, file)), { recursive: true });
    // Not every package manager keeps the modes of files, so the first line decides.
    const isScript = typeof content === "string" && content.startsWith("#!");
    writeFileSync(join(path, file), content, { mode: isScript ? 0o777 : 0o666 });
  }
  write(`Created a first service in ${join(folder, template.main)}\n`);
  const missing = installs ? install(template, path, options) : template.install;
  const steps = [...missing.map((words) => words.join(" ")), `${callStet(path, environment)} dev`];
  const relativePath = relative(process.cwd(), path);
  const lines =
    relativePath === ""
      ? steps
      : [`cd ${/^[\w./-]+$/.test(relativePath) ? relativePath : `'${relativePath}'`}`, ...steps];
  write(`\nGo on with:\n\n${lines.map((line) => `  ${line}\n`).join("")}\n`);
  return installs && missing.length > 0 ? 1 : 0;
}

/**
 * Selects the package manager: the one that runs this command, as in `pnpm stet new`, or else the
 * first that is installed.
 */
function withPackageManager(template: ProjectTemplate, environment: Environment): ProjectTemplate {
  const { npm_config_user_agent: agent = "", PATH = "" } = environment;
  const isThere = (name: string): boolean =>
    PATH.split(delimiter).some((folder) => existsSync(join(folder, name)));
  const [running = "npm"] = /^(pnpm|yarn)(?=\/)/.exec(agent) ?? [];
  const manager = [running, "npm", "pnpm", "yarn"].find(isThere) ?? "npm";
  if (manager === "npm") return template;
  const install = template.install.map((words) =>
    words[0] === "npm" ? [manager, "install"] : words,
  );
  return { ...template, install };
}

/**
 * Returns the command with which the user can run Stet in the new folder. A bare `stet` may not
 * work, since package managers add it to the PATH only for their child processes.
 */
function callStet(folder: string, environment: Environment): string {
  const { npm_config_user_agent: agent = "" } = environment;
  if (agent.startsWith("npm/")) return "npx stet";
  const above = join(relative(folder, process.cwd()), "node_modules", ".bin", "stet");
  return agent !== "" && existsSync(join(folder, above)) ? above : "stet";
}

/** Runs the install commands, and returns those that failed or did not run. */
function install(
  { install }: ProjectTemplate,
  folder: string,
  { environment, write }: NewProjectOptions,
) {
  for (const [index, words] of install.entries()) {
    write(`Running ${words.join(" ")}\n`);
    const reason = runInstaller(words, { cwd: folder, env: environment, stdio: "inherit" });
    if (reason === undefined) continue;
    write(`That failed: ${reason}\n`);
    return install.slice(index);
  }
  return [];
}
