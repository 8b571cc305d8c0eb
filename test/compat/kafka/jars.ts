/** Maven fetches the broker once. */
import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { readFile, rename, rm } from "node:fs/promises";
import { homedir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

const run = promisify(execFile);
const POM = fileURLToPath(new URL("pom.xml", import.meta.url));
/** Starts fast and needs little memory. */
export const JAVA = ["-Xmx384m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"];

/** The folder with the broker's jars, in the cache of the user. */
export async function fetchJars(): Promise<string> {
  const hash = createHash("sha256").update(await readFile(POM));
  const cache = process.env["XDG_CACHE_HOME"] ?? join(homedir(), ".cache");
  const folder = join(cache, "stet", `kafka-${hash.digest("hex").slice(0, 12)}`);
  if (existsSync(folder)) return folder;
  const partial = `${folder}.${process.pid}`;
  const goal = ["dependency:copy-dependencies", `-DoutputDirectory=${partial}`];
  const env = { ...process.env, MAVEN_OPTS: [...JAVA, process.env["MAVEN_OPTS"]].join(" ") };
  await run("mvn", ["--batch-mode", "--quiet", "--file", POM, ...goal], { env });
  // Another run may have been faster.
  await rename(partial, folder).catch(() => rm(partial, { recursive: true }));
  return folder;
}
