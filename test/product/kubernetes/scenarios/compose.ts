/** Runs the Compose file in a Docker of its own, with the image of the Dockerfile. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { Ledger } from "../calls/ledger.ts";
import { untilReplicated } from "../calls/status.ts";
import { CONTAINERD_SOCKET } from "../cluster/kubernetes.ts";
import { note, quote, shell, startDaemon, writeConfig } from "../cluster/shell.ts";
import { LOGS } from "../folders.ts";
import type { Plan } from "../plan.ts";
import { until } from "../until.ts";

const OPEN_FILES = 65_536;
/** These are the ports of the second node, since the first gets the faults. */
const INGRESS = { url: "http://127.0.0.1:28080" };
const ADMIN = { url: "http://127.0.0.1:29070" };

export async function compose({ build }: Plan): Promise<void> {
  note("starting Docker");
  startDaemon(["dockerd"], { containerd: CONTAINERD_SOCKET, "storage-driver": "overlay2" });
  await until("Docker answers", () => shell("docker version"));
  await shell(`docker load --input ${quote(build.dockerfileArchive)}`);
  const file = quote(join(build.folder, "deploy/compose/compose.yaml"));
  const command = `docker-compose --file ${file} --file ${await limitOpenFiles()}`;
  const run = (words: string) => shell(`${command} ${words}`);
  const up = async () => {
    await run("up --no-build --wait");
    await untilReplicated(ADMIN, 3);
  };
  try {
    note("docker compose up");
    await up();
    assert.match(await run("exec stet-1 stet --version"), /dockerfile/);
    await run("exec stet-1 stet deployments register http://host.docker.internal:9080 --yes");
    assert.match(await run(`exec stet-1 stet sql "SELECT name FROM sys_service"`), /Counter/);
    const ledger = new Ledger(INGRESS);
    await ledger.during("the first node loses its volume", async () => {
      await run("rm --stop --force stet-1");
      await shell("docker volume rm stet_stet-1");
      await up();
    });
    await ledger.during("docker compose down, and up", () => run("down").then(up), {
      mayFail: true,
    });
  } finally {
    await run(`logs >${quote(join(LOGS, "compose.log"))}`);
  }
}

/** Returns a second Compose file, since root in a container may not raise its own hard limit. */
async function limitOpenFiles(): Promise<string> {
  const nofile = Number(await shell("ulimit -Hn"));
  const node = nofile < OPEN_FILES ? { ulimits: { nofile } } : {};
  return writeConfig("limits.json", {
    services: { "stet-1": node, "stet-2": node, "stet-3": node },
  });
}
