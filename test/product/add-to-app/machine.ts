/** The machines of a developer, a CI job and an image. Each has only the tools that it names. */
import { mkdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "../../../deploy/packages/places.ts";
import { runCommand } from "../../../deploy/packages/run-command.ts";
import { prepareMachine, type Tool } from "../newcomer/machine.ts";

/** These are programs of this checkout. */
const OWN = {
  stet: join(ROOT, "node_modules", ".bin", "stet"),
  uv: join(ROOT, ".build", "python", "tools", "bin", "uv"),
};

export type Program = Tool | keyof typeof OWN;

export const COMMIT = `git init --quiet && git add . &&
  git -c user.name=test -c user.email=test@example.com commit --quiet --message Save`;

/** Returns the variables of a new machine in `folder`. Its global installs stay in that folder. */
export async function createMachine(
  folder: string,
  programs: readonly Program[],
): Promise<NodeJS.ProcessEnv> {
  mkdirSync(folder);
  const [path, global] = [join(folder, "programs"), join(folder, "global")];
  const tools = programs.filter((name): name is Tool => !(name in OWN));
  const variables = await prepareMachine(tools, path);
  for (const [name, file] of Object.entries(OWN)) {
    if (programs.includes(name as Program)) symlinkSync(file, join(path, name));
  }
  if (tools.some((name) => name.startsWith("python"))) {
    await shell(`python3 -m venv '${global}'`, folder, variables);
  }
  return {
    ...variables,
    PATH: `${join(global, "bin")}:${path}`,
    npm_config_prefix: global,
    NEXT_TELEMETRY_DISABLED: "1",
    VIRTUAL_ENV: undefined,
    CI: undefined,
  };
}

/** Resolves with what a script prints. @throws Error if one of its commands fails */
export function shell(script: string, folder: string, variables: NodeJS.ProcessEnv) {
  return runCommand("/bin/sh", ["-ec", `exec </dev/null\n${script}`], { folder, variables });
}
