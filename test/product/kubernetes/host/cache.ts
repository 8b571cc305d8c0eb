import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";

/** Has `make` create a folder, unless an earlier run has completed it from the same inputs. */
export async function makeOnce(
  folder: string,
  inputs: readonly string[],
  make: () => Promise<unknown>,
): Promise<void> {
  const stamp = `${folder}.done`;
  const isComplete = existsSync(folder) && existsSync(stamp);
  if (isComplete && readFileSync(stamp, "utf8") === inputs.join(" ")) return;
  for (const path of [stamp, folder]) rmSync(path, { recursive: true, force: true });
  mkdirSync(dirname(folder), { recursive: true });
  await make();
  writeFileSync(stamp, inputs.join(" "));
}
