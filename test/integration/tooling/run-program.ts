import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import process from "node:process";

export const ROOT = join(import.meta.dirname, "..", "..", "..");
export const VITEST = [process.execPath, join(ROOT, "node_modules/vitest/vitest.mjs"), "run"];

/** Runs a command at the top of the repository, as a person does: outside of vitest and make. */
export async function runProgram(
  [program = "", ...words]: readonly string[],
  variables: Readonly<Record<string, string>> = {},
): Promise<{ code: number | null; output: string; lines: string[] }> {
  const inherited = Object.entries(process.env).filter(([name]) => !/^(VITEST|MAKE)/.test(name));
  const env = { ...Object.fromEntries(inherited), ...variables };
  const child = spawn(program, words, { cwd: ROOT, env, stdio: ["ignore", "pipe", "pipe"] });
  let output = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding("utf8").on("data", (text: string) => {
      output += text;
    });
  }
  const [code] = await once(child, "close");
  return { code, output, lines: output.trim().split("\n") };
}
