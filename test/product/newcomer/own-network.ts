/** Runs a command in a network of its own, where the default ports are free. */
import { spawnSync } from "node:child_process";
import process from "node:process";

/**
 * The words for `unshare`, which the command follows. Its first process reaps orphans, and ends
 * everything when it ends.
 */
export const APART = [
  ...(process.getuid?.() === 0 ? [] : ["--map-root-user"]),
  ...["--net", "--pid", "--fork", "--kill-child", "--mount-proc"],
  ...["sh", "-c", 'ip link set lo up && "$@"; exit $?', "sh"],
];

/** Says why this machine cannot make such a network, or returns undefined if it can. */
export function whyNoNetwork(): string | undefined {
  const { status } = spawnSync("unshare", [...APART, "true"]);
  return status === 0 ? undefined : "no network can be made with unshare and ip (package iproute2)";
}
