/** Fetches Kubernetes and its neighbours into the cache. Nothing is installed on the machine. */
import { spawnSync } from "node:child_process";
import process from "node:process";
import { unpackDebian } from "../../../../deploy/packages/debian-files.ts";
import { removeParts } from "../../../../deploy/packages/places.ts";
import { print } from "../../../faults/command.ts";
import { HERE } from "../../packages/root-folder.ts";
import { CACHE, CONDA, DEBIAN } from "../folders.ts";
import { makeOnce } from "./cache.ts";
import { hasCgroups } from "./cgroups.ts";
import { runContained } from "./contained.ts";

const FROM_CONDA = [
  "kubernetes-server=1.34.3",
  "kubernetes-node=1.34.3",
  "kubernetes-client=1.34.3",
  "kubernetes-helm=4.2.0",
  "etcd=3.4.16",
  "coredns=1.8.4",
  "docker-compose=5.5.1",
];
/** An installation of these would start services. */
const FROM_DEBIAN = ["containerd", "containernetworking-plugins", "docker.io", "prometheus"];
const FROM_MACHINE = "buildah curl debootstrap ip iptables nft openssl runc tc unshare".split(" ");

/** Returns why this machine cannot run the scenarios, or `undefined` if it can. */
export function findObstacle(): string | undefined {
  if (process.platform !== "linux" || process.getuid?.() !== 0) return "it needs Linux and root";
  if (!hasCgroups()) return "it needs cgroups v1";
  if (/^\/(run|var\/lib|var\/log)\//.test(CACHE))
    return "it needs a checkout outside of /run, /var/lib and /var/log";
  const lacks = (name: string) => spawnSync("sh", ["-c", `command -v ${name}`]).status !== 0;
  if (lacks("micromamba")) return "it needs micromamba";
  const missing = FROM_MACHINE.filter(lacks).join(", ");
  return missing ? `it needs ${missing}: run make system-packages ARGS=--release` : undefined;
}

export async function fetchPrograms(): Promise<void> {
  await makeOnce(CONDA, FROM_CONDA, () => {
    print("Fetching Kubernetes, Helm and Compose");
    const flags = ["--yes", "--prefix", CONDA, "--override-channels", "--channel", "conda-forge"];
    return runContained("micromamba", ["micromamba", "create", ...flags, ...FROM_CONDA]);
  });
  await makeOnce(DEBIAN, FROM_DEBIAN, () => {
    print("Fetching containerd, Docker and Prometheus");
    return unpackDebian(FROM_DEBIAN, { architecture: HERE, folder: DEBIAN }).finally(removeParts);
  });
}
