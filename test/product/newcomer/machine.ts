/** Machines as newcomers have them: each with its Node, its package manager, or neither. */
import { existsSync, mkdirSync, readdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { ROOT } from "../../../deploy/packages/places.ts";
import { runCommand } from "../../../deploy/packages/run-command.ts";

const NODE = `node-linux-${process.arch}`;
/** Where a tool comes from, and the programs that it puts on the path, by their files. */
const TOOLS = {
  node18: { source: `${NODE}@18.20.8`, programs: { node: "bin/node" } },
  node26: { source: `${NODE}@26.15.1`, programs: { node: "bin/node" } },
  npm10: { source: "npm@10.9.11", programs: { npm: "bin/npm-cli.js", npx: "bin/npx-cli.js" } },
  npm11: { source: "npm@11.21.3", programs: { npm: "bin/npm-cli.js", npx: "bin/npx-cli.js" } },
  npm12: { source: "npm@12.2.3", programs: { npm: "bin/npm-cli.js", npx: "bin/npx-cli.js" } },
  pnpm10: { source: "pnpm@10.34.10", programs: { pnpm: "bin/pnpm.cjs" } },
  yarn1: { source: "yarn@1.22.22", programs: { yarn: "bin/yarn.js" } },
  yarn4: { source: "@yarnpkg/cli-dist@4.19.0", programs: { yarn: "bin/yarn.js" } },
} as const;
/** Those that this machine has are not those of a newcomer. */
const NOT_THEIRS = /^(node|nodejs|npm|npx|corepack|pnpm|pnpx|yarn|yarnpkg|bun|stet)$/;

export type Tool = keyof typeof TOOLS | `python${number}`;

/** Kept, since tools are large: 400 MB. */
const KEPT = join(ROOT, ".build", "newcomer");

/**
 * Returns the variables that a user has who has these tools and no others.
 * @param programs a new folder, for what is on the path
 */
export async function prepareMachine(
  tools: readonly Tool[],
  programs: string,
): Promise<NodeJS.ProcessEnv> {
  mkdirSync(programs);
  for (const folder of ["/usr/bin", "/usr/sbin", "/bin", "/sbin"]) {
    for (const name of readdirSync(folder).filter((each) => !NOT_THEIRS.test(each))) {
      if (!existsSync(join(programs, name))) link(join(folder, name), join(programs, name));
    }
  }
  for (const tool of tools) {
    if (tool in TOOLS) await addTool(tool as keyof typeof TOOLS, programs);
    else addPython(tool, programs);
  }
  const home = join(KEPT, "home");
  mkdirSync(home, { recursive: true });
  // What make and npm have set for this process is not for that user.
  const foreign = Object.keys(process.env).filter((name) => /^(npm_|make|mfl)/i.test(name));
  const unset = Object.fromEntries(foreign.map((name) => [name, undefined]));
  // Only what was downloaded already is.
  const cache = join(homedir(), ".npm");
  // For root, Yarn would keep it outside of the home folder.
  const yarn = { YARN_CACHE_FOLDER: join(home, ".cache", "yarn") };
  return { ...unset, ...yarn, HOME: home, PATH: programs, npm_config_cache: cache };
}

/** Says what is missing for these tools; undefined if nothing. */
export function whyNotPrepared(tools: readonly Tool[]): string | undefined {
  const missing = tools.find((tool) => !(tool in TOOLS) && findPython(tool) === undefined);
  return missing === undefined ? undefined : `there is no ${missing} in ~/.pyenv`;
}

async function addTool(tool: keyof typeof TOOLS, programs: string): Promise<void> {
  const { source, programs: files } = TOOLS[tool];
  const folder = join(KEPT, source.replaceAll("/", "-"));
  if (!existsSync(join(folder, "package.json"))) {
    const half = `${folder}.half`;
    rmSync(half, { recursive: true, force: true });
    mkdirSync(half, { recursive: true });
    const [tarball = ""] = (await runCommand("npm", ["pack", "--silent", source], { folder: half }))
      .trim()
      .split("\n")
      .slice(-1);
    const words = ["--extract", "--strip-components=1", "--file", tarball];
    await runCommand("tar", words, { folder: half });
    rmSync(join(half, tarball));
    await runCommand("mv", [half, folder]);
  }
  for (const [name, file] of Object.entries(files)) {
    const path = join(folder, file);
    if (file === "bin/node") link(path, join(programs, name));
    else
      writeFileSync(join(programs, name), `#!/bin/sh\nexec node '${path}' "$@"\n`, { mode: 0o755 });
  }
}

function link(target: string, path: string): void {
  rmSync(path, { force: true });
  symlinkSync(target, path);
}

function addPython(tool: string, programs: string): void {
  const folder = findPython(tool);
  if (folder === undefined) throw new Error(`there is no ${tool}`);
  for (const name of ["python3", "python"])
    link(join(folder, "bin", "python3"), join(programs, name));
}

function findPython(tool: string): string | undefined {
  const versions = join(process.env["PYENV_ROOT"] ?? join(homedir(), ".pyenv"), "versions");
  const isWanted = (name: string): boolean => name.startsWith(`${tool.slice("python".length)}.`);
  const found = existsSync(versions) ? readdirSync(versions).find(isWanted) : undefined;
  return found === undefined ? undefined : join(versions, found);
}
