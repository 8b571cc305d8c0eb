/** Moto, an S3 server in Python, which is installed into the cache of the user at its first use. */
import { execFileSync, spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { findFreePorts } from "#fixtures/free-ports";

const PACKAGES = ["moto[s3]==5.2.7", "flask==3.1.3", "flask-cors==6.0.5"];
const START_TRIES_MAX = 300;

/** Starts it on the loopback interface, with an empty bucket. */
export async function startMoto(bucket: string): Promise<{ readonly url: string; close(): void }> {
  const cache = process.env["XDG_CACHE_HOME"] ?? join(homedir(), ".cache");
  const folder = join(cache, "stet", "moto-5.2.7");
  const program = join(folder, "bin", "moto_server");
  if (!existsSync(program)) {
    execFileSync("python3", ["-m", "venv", folder], { stdio: "inherit" });
    execFileSync(join(folder, "bin", "pip"), ["install", "-q", ...PACKAGES], { stdio: "inherit" });
  }
  const [port] = await findFreePorts(1);
  const child = spawn(program, ["-H", "127.0.0.1", "-p", `${port}`], { stdio: "ignore" });
  const close = () => void child.kill("SIGKILL");
  process.on("exit", close);
  const url = `http://127.0.0.1:${port}`;
  for (let tries = 0; tries < START_TRIES_MAX; tries++) {
    const answer = await fetch(`${url}/${bucket}`, { method: "PUT" }).catch(() => undefined);
    if (answer?.ok === true) return { url, close };
    await sleep(200);
  }
  throw new Error("Moto does not answer");
}
