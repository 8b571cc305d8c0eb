/** Makes the images, each with the Makefile or the Dockerfile of its own checkout. */
import { cpSync, mkdirSync, readFileSync, realpathSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import process from "node:process";
import { ROOT } from "../../../../deploy/packages/places.ts";
import { runCommand } from "../../../../deploy/packages/run-command.ts";
import { print } from "../../../faults/command.ts";
import { CACHE, STATE } from "../folders.ts";
import { makeOnce } from "./cache.ts";
import { runContained } from "./contained.ts";

/** A checkout with the archives of its images. */
export interface Build {
  readonly folder: string;
  readonly version: string;
  readonly archive: string;
  readonly dockerfileArchive: string;
}

export function describeBuild(folder: string): Build {
  const { version } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
  const archive = join(folder, `.build/packages/stet-${version}-image.tar`);
  return { folder, version, archive, dockerfileArchive: join(folder, ".build/dockerfile.tar") };
}

export async function makeImage(folder: string): Promise<void> {
  print(`Making the image of ${folder}`);
  const flags = "ARGS=--only image --here --untried";
  await runContained("image", ["make", "-C", folder, "packages", flags]);
}

export async function buildCommit(commit: string): Promise<Build> {
  const folder = join(CACHE, commit);
  await makeOnce(folder, [commit], async () => {
    mkdirSync(folder);
    const unpack = 'git -C "$0" archive "$1" | tar -x -C "$2"';
    await runContained("image", ["bash", "-o", "pipefail", "-c", unpack, ROOT, commit, folder]);
    await makeImage(folder);
    rmSync(join(folder, "node_modules"), { recursive: true });
  });
  return describeBuild(folder);
}

/** Builds the Dockerfile on stand-ins for its two bases, so that it needs no image registry. */
export async function buildDockerfile({ folder, dockerfileArchive }: Build): Promise<void> {
  print("Building the Dockerfile");
  const debian = join(CACHE, "bookworm");
  const bootstrap = ["debootstrap", "--variant=minbase", "bookworm", debian];
  await makeOnce(debian, bootstrap, () => runContained("debootstrap", bootstrap));
  const work = join(STATE, "dockerfile");
  const npm = realpathSync((await runCommand("sh", ["-c", "command -v npm"])).trim());
  cpSync(join(dirname(npm), ".."), join(work, "node/lib/npm"), { recursive: true });
  cpSync(process.execPath, join(work, "node/bin/node"));
  const script = join(import.meta.dirname, "dockerfile.sh");
  await runContained("dockerfile", ["bash", script, folder, debian, work, dockerfileArchive]);
  rmSync(work, { recursive: true });
}
