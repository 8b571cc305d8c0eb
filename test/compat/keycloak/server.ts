/** A real Keycloak on loopback. Needs Java 25 and Maven, which fetches it once. */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { mkdir, mkdtemp, rename, rm, writeFile } from "node:fs/promises";
import { homedir, tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { promisify } from "node:util";
import { findFreePorts } from "#fixtures/free-ports";

const run = promisify(execFile);
const VERSION = "26.5.6";
/** Starts fast and needs little memory. */
const JAVA = "-Xmx768m -XX:+UseSerialGC -XX:TieredStopAtLevel=1";

export interface Keycloak {
  readonly issuer: string;
  stop(): Promise<void>;
}

/** @param realm as Keycloak exports one; it lives in memory */
export async function startKeycloak(realm: { readonly realm: string }): Promise<Keycloak> {
  const folder = await mkdtemp(join(tmpdir(), "stet-keycloak-"));
  await run("tar", ["-xzf", await fetchArchive(), "--strip-components=1", "-C", folder]);
  await mkdir(join(folder, "data", "import"), { recursive: true });
  await writeFile(join(folder, "data", "import", "realm.json"), JSON.stringify(realm));
  const [port] = await findFreePorts(1);
  const place = ["--http-host=127.0.0.1", `--http-port=${port}`];
  const words = ["start-dev", "--db=dev-mem", "--import-realm", ...place];
  const env = { ...process.env, JAVA_OPTS: JAVA };
  const child = spawn(join(folder, "bin", "kc.sh"), words, { env });
  const ended = once(child, "close").then(() => rm(folder, { recursive: true }));
  let output = "";
  await new Promise<void>((resolve, reject) => {
    for (const stream of [child.stdout, child.stderr]) {
      stream.on("data", (chunk) => {
        output += chunk;
        if (output.includes("Listening on")) resolve();
      });
    }
    ended.then(() => reject(new Error(`Keycloak has ended:\n${output}`)), reject);
  });
  return {
    issuer: `http://127.0.0.1:${port}/realms/${realm.realm}`,
    async stop() {
      child.kill();
      await ended;
    },
  };
}

/** Signs in and agrees as a person would, until a page has no form. */
export async function signIn(location: string, username: string, password: string): Promise<void> {
  const cookies = new Map<string, string>();
  let target = location;
  let form: URLSearchParams | undefined;
  for (let pages = 0; pages < 20; pages++) {
    const cookie = [...cookies].map((each) => each.join("=")).join("; ");
    const body = form && { method: "POST", body: form };
    const answer = await fetch(target, { headers: { cookie }, redirect: "manual", ...body });
    for (const each of answer.headers.getSetCookie()) {
      const [, name = "", value = ""] = /^([^=]+)=([^;]*)/.exec(each) ?? [];
      cookies.set(name, value);
    }
    const page = await answer.text();
    const action = /<form[^>]* action="([^"]+)"/.exec(page)?.[1]?.replaceAll("&amp;", "&");
    const next = answer.headers.get("location") ?? action;
    if (next === undefined) return;
    const code = /name="code" value="([^"]*)"/.exec(page)?.[1] ?? "";
    form = action ? new URLSearchParams({ username, password, code, accept: "Yes" }) : undefined;
    target = new URL(next, target).href;
  }
  throw new Error(`The sign-in does not end: ${target}`);
}

/** Keeps it in the cache of the user. */
async function fetchArchive(): Promise<string> {
  const cache = process.env["XDG_CACHE_HOME"] ?? join(homedir(), ".cache");
  const folder = join(cache, "stet", `keycloak-${VERSION}`);
  const archive = join(folder, `keycloak-quarkus-dist-${VERSION}.tar.gz`);
  if (existsSync(archive)) return archive;
  const partial = `${folder}.${process.pid}`;
  const artifact = `-Dartifact=org.keycloak:keycloak-quarkus-dist:${VERSION}:tar.gz`;
  const goal = ["dependency:copy", artifact, `-DoutputDirectory=${partial}`];
  await run("mvn", ["--batch-mode", "--quiet", ...goal]);
  await rename(partial, folder);
  return archive;
}
