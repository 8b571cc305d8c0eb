/** What starts the service of a folder, as far as its files tell. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "smol-toml";

/** A command, and whether it restarts by itself what it runs. */
export interface ServiceCommand {
  readonly words: readonly string[];
  readonly watchesSources: boolean;
}

/** Scripts of the official templates, and what others are called. */
const SCRIPTS = ["dev", "app-dev", "start"];
/** By the file that tells which tool keeps the packages. */
const RUNNERS = [
  ["pnpm-lock.yaml", "pnpm"],
  ["yarn.lock", "yarn"],
  ["bun.lock", "bun"],
] as const;
/** By a file of the folder, what one would type. */
const USUAL_COMMANDS = [
  ["go.mod", "go run ."],
  ["Cargo.toml", "cargo run"],
  ["pom.xml", "mvn compile exec:java"],
  ["build.gradle.kts", "./gradlew run"],
  ["build.gradle", "./gradlew run"],
] as const;
const WATCHES =
  /\b(watch|watchexec|nodemon|ts-node-dev|reload|hot|air|wrangler|vite|next dev|quarkus)\b/;

/** With an SDK of Restate, in TypeScript or Python. */
const SERVES = /\brestate\.(serve|endpoint|app)\(/;
/** What a web server of Python is told to serve, where the file starts none itself. */
const APPLICATION = /^(\w+) = restate\.app\(/m;

/** A command that was typed. */
export function givenCommand(words: readonly string[]): ServiceCommand {
  return { words, watchesSources: WATCHES.test(words.join(" ")) };
}

/** What `package.json` or `pyproject.toml` says that serves; undefined if there is none. */
export function findCommand(folder: string): ServiceCommand | undefined {
  const named = readProject(folder);
  if (named !== undefined) return givenCommand(named.trim().split(/\s+/));
  const scripts = readScripts(folder);
  // A script that runs this very command would run itself.
  const name = SCRIPTS.find((each) => scripts[each] && !/\bstet\s+dev\b/.test(scripts[each]));
  if (name === undefined) return undefined;
  const runner = RUNNERS.find(([file]) => existsSync(join(folder, file)))?.[1] ?? "npm";
  return { words: [runner, "run", name], watchesSources: WATCHES.test(scripts[name] ?? "") };
}

/** What people type to start a service that is written like the one in this folder. */
export function usualCommand(folder: string, port: number): string {
  const known = USUAL_COMMANDS.find(([file]) => existsSync(join(folder, file)));
  if (known !== undefined) return known[1];
  return findProgram(folder, port) ?? "node src/app.ts";
}

/** A file that serves handlers, in a language that needs no build. */
function findProgram(folder: string, port: number): string | undefined {
  for (const path of ["", "src"].flatMap((part) => listFiles(folder, part))) {
    const text = readFileSync(join(folder, path), "utf8");
    if (!SERVES.test(text)) continue;
    if (!path.endsWith(".py")) return `node ${path}`;
    const [, name] = APPLICATION.exec(text) ?? [];
    if (name === undefined) return `python ${path}`;
    const module = path.slice(0, -".py".length).replaceAll("/", ".");
    return `hypercorn --bind 127.0.0.1:${port} ${module}:${name}`;
  }
  return undefined;
}

function listFiles(folder: string, part: string): readonly string[] {
  const place = join(folder, part);
  if (!existsSync(place)) return [];
  return readdirSync(place, { withFileTypes: true })
    .filter((entry) => entry.isFile() && /\.(ts|js|mjs|py)$/.test(entry.name))
    .map(({ name }) => join(part, name))
    .sort();
}

/** `dev` in the section `tool.stet` of `pyproject.toml`. */
function readProject(folder: string): string | undefined {
  try {
    const { tool } = parse(readFileSync(join(folder, "pyproject.toml"), "utf8"));
    const { stet } = tool as { readonly stet: { readonly dev?: unknown } };
    return typeof stet.dev === "string" ? stet.dev : undefined;
  } catch {
    return undefined;
  }
}

function readScripts(folder: string): Readonly<Record<string, string | undefined>> {
  try {
    const text = readFileSync(join(folder, "package.json"), "utf8");
    const { scripts } = JSON.parse(text) as { readonly scripts?: unknown };
    return typeof scripts === "object" && scripts !== null ? { ...scripts } : {};
  } catch {
    return {};
  }
}
