/** Gives the cluster cgroups below those of the caller, whose limits therefore still hold. */
import { hash } from "node:crypto";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { CACHE } from "../folders.ts";
import { until } from "../until.ts";

const CONTROLLERS = "cpu cpuacct cpuset memory devices freezer blkio pids name=systemd".split(" ");
/** The name follows from the checkout, so a run finds what a killed one has left. */
const NAME = `stet-kubernetes-${hash("sha1", CACHE).slice(0, 8)}`;
/** The kubelet would otherwise hand out the memory of the whole machine. */
const MEMORY_LIMIT = "8G";

interface Cgroup {
  /** These are the controllers of its hierarchy, such as `cpu,cpuacct`. */
  readonly controllers: string;
  readonly folder: string;
}

function listCgroups(): Cgroup[] {
  const lines = readFileSync("/proc/self/cgroup", "utf8").matchAll(/^\d+:([^:]+):(.*)/gm);
  return Array.from(lines, ([, controllers = "", path = ""]) => {
    const folder = join("/sys/fs/cgroup", controllers.replace("name=", ""), path, NAME);
    return { controllers, folder };
  });
}

export function hasCgroups(): boolean {
  const found = listCgroups().flatMap(({ controllers }) => controllers.split(","));
  return CONTROLLERS.every((name) => found.includes(name));
}

/** Returns their folders. */
export function createCgroups(): string[] {
  return listCgroups().map(({ controllers, folder }) => {
    mkdirSync(folder);
    if (controllers === "memory")
      writeFileSync(join(folder, "memory.limit_in_bytes"), MEMORY_LIMIT);
    if (controllers === "cpuset")
      for (const file of ["cpuset.cpus", "cpuset.mems"])
        writeFileSync(join(folder, file), readFileSync(join(folder, "..", file)));
    return folder;
  });
}

/** The kernel refuses to remove a cgroup with a process, so this also proves that none is left. */
export async function removeCgroups(): Promise<void> {
  await until("the cluster's processes have ended", () => {
    for (const { folder } of listCgroups()) if (existsSync(folder)) removeTree(folder);
  });
}

function removeTree(folder: string): void {
  for (const entry of readdirSync(folder, { withFileTypes: true }))
    if (entry.isDirectory()) removeTree(join(folder, entry.name));
  rmdirSync(folder);
}
