/** Finds a project's web app by the ports that its own processes have opened. */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { operatingSystem } from "#async/operating-system";
import { MOUNT_PATH, probeHandlers } from "./probe-handlers.ts";
import { PASSED_OVER } from "./source-watch.ts";

const MOUNTS = /["']stet(-library)?\/mount["']|\bstet\.asgi\(|\bdjango_path\(/;
const OTHER_PROJECT = ["package.json", "pyproject.toml", "pyvenv.cfg"];
const ENTRIES_MAX = 5_000;
const SOURCE_BYTES_MAX = 256 * 1024;
/** Matches the programs that run web apps. Node may name its process `MainThread`. */
const RUNS_APPS = /^(node|MainThread|next|bun|deno|python|\w+corn|daphne|granian|fastapi|django)/i;
/** The debuggers of Node and Python listen here. */
const DEBUGGER_PORTS = [9_229, 9_230, 5_678];
/** From here on, the system assigns ports: to editors, tests and the workers of compilers. */
const EPHEMERAL_PORT_MIN = 32_768;
const PORTS_MAX = 8;
const ANSWER_MS_MAX = 3_000;

/** Returns whether the sources mount handlers in a web app. It reads upper folders first. */
export function hasMount(folder: string): boolean {
  const paths = [folder];
  for (const path of paths) {
    try {
      const stats = statSync(path);
      if (stats.isFile()) {
        if (stats.size <= SOURCE_BYTES_MAX && MOUNTS.test(readFileSync(path, "utf8"))) return true;
        continue;
      }
      const entries = readdirSync(path, { withFileTypes: true });
      // A nested project, or a virtual environment, is not this project's source.
      if (path !== folder && entries.some(({ name }) => OTHER_PROJECT.includes(name))) continue;
      for (const entry of entries) {
        const isWanted =
          entry.isDirectory() || (entry.isFile() && /\.([cm]?[jt]sx?|py)$/.test(entry.name));
        if (isWanted && !PASSED_OVER.test(entry.name) && paths.length < ENTRIES_MAX)
          paths.push(join(path, entry.name));
      }
    } catch {
      // The app cannot load an unreadable source either.
    }
  }
  return false;
}

/**
 * Lists the servers of the project. It opens no connection.
 * @param folder the folder from which the developer may have started the app
 * @param groupId the process group of the command that `stet dev` has started
 */
export async function findProjectServers(folder: string | undefined, groupId?: number) {
  const all = await operatingSystem.listeners(
    (each) =>
      each.groupId === groupId ||
      (each.folder === folder && each.id !== process.pid && RUNS_APPS.test(each.name)),
  );
  const servers = all.filter(({ port }) => !DEBUGGER_PORTS.includes(port));
  const own = servers.filter((each) => each.groupId === groupId);
  const chosen = (own.length > 0 ? own : servers).filter(({ port }) => port < EPHEMERAL_PORT_MIN);
  return (chosen.length > 0 ? chosen : own)
    .filter(({ port }, index, list) => list.findIndex((each) => each.port === port) === index)
    .slice(0, PORTS_MAX)
    .map(({ name, port }) => ({ name, address: `http://localhost:${port}` }));
}

/** Returns the address of the app if it runs already. Other servers do not count. */
export async function findRunningApp(folder: string): Promise<string | undefined> {
  for (const { name, address } of await findProjectServers(folder)) {
    if (name.startsWith("next")) return address;
    const signal = AbortSignal.timeout(ANSWER_MS_MAX);
    const result = await probeHandlers({ uri: address + MOUNT_PATH, usesHttp1: true }, signal);
    if (signal.aborted || ("server" in result && result.kind !== "missing")) return address;
  }
  return undefined;
}
