/** Fills containerd with images, since it can pull none. */
import { hash } from "node:crypto";
import { readFileSync } from "node:fs";
import { WORKER_FOLDER } from "../calls/steps.ts";
import type { Plan } from "../plan.ts";
import { quote, shell, writeConfig } from "./shell.ts";

const CTR = "ctr --namespace k8s.io images";
export const SANDBOX_IMAGE = "localhost/sandbox:1";
/** The guide's Deployment names this image. */
const WORKER_IMAGE = "orders:v42";
export const PREVIOUS_TAG = "previous";
/** The program of the image `stet` with this tag fails at once. */
export const BROKEN_TAG = "broken";

const ENTRY_POINTS = {
  [SANDBOX_IMAGE]: ["sleep", "1000d"],
  [WORKER_IMAGE]: ["node", "src/app.ts"],
  [`stet:${BROKEN_TAG}`]: ["sh", "-c", "exit 1"],
};

export async function importImages({ build, previous }: Plan): Promise<void> {
  // Until the next release, both images have the same version.
  if (previous !== undefined) {
    await shell(`${CTR} import ${quote(previous.archive)}`);
    await shell(`${CTR} tag docker.io/library/stet:{${previous.version},${PREVIOUS_TAG}}`);
  }
  await shell(`${CTR} import ${quote(build.archive)}`);
  await deriveImages(build.archive);
}

/** Gives Stet's image the name that a pull would, and resolves with its digest. */
export async function nameByDigest(tag: string): Promise<string> {
  const name = "docker.io/library/stet";
  const row = await shell(`${CTR} list name==${name}:${tag}`);
  const digest = /sha256:\w+/.exec(row)?.[0];
  if (digest === undefined) throw new Error(`containerd lists no digest: ${row}`);
  await shell(`${CTR} tag ${name}:${tag} ${name}@${digest}`);
  return digest;
}

/** The other images are Stet's, with one more layer and another entry point. */
async function deriveImages(archive: string): Promise<void> {
  writeConfig(`${WORKER_FOLDER}/src/app.ts`, 'await import("/app/worker.mjs");\nexport {};\n');
  await shell(`mkdir /run/images
    tar -xf ${quote(archive)} -C /run/images blobs manifest.json
    tar -cf /run/images/app.tar --mode a+rX ${WORKER_FOLDER}`);
  const read = (name: string) => readFileSync(`/run/images/${name}`);
  const [{ Config, Layers }] = JSON.parse(`${read("manifest.json")}`);
  const base = JSON.parse(`${read(Config)}`);
  base.rootfs.diff_ids.push(`sha256:${hash("sha256", read("app.tar"))}`);
  const manifest = Object.entries(ENTRY_POINTS).map(([name, Entrypoint], index) => {
    const { User, Env } = base.config;
    const config = { User, Env, Entrypoint, WorkingDir: `/${WORKER_FOLDER}` };
    writeConfig(`/run/images/${index}.json`, { ...base, config });
    return { Config: `${index}.json`, RepoTags: [name], Layers: [...Layers, "app.tar"] };
  });
  writeConfig("/run/images/manifest.json", manifest);
  await shell(`tar -c -C /run/images . | ${CTR} import -; rm -r /run/images`);
}
