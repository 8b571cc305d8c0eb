// Real processes keep their data when containers are made anew, and when clusters form and grow.
import { spawnSync } from "node:child_process";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { eventually } from "#fixtures/eventually";
import { findServerPorts } from "#fixtures/free-ports";
import { NodeProcess, type NodeProcessOptions } from "#fixtures/node-process";
import { runBuilt } from "#fixtures/run-built";
import { skipWhen } from "#fixtures/skip";
import { begin, deployJobs, finish, resultOf } from "../attempts/jobs.ts";

const UNSHARE = ["--map-root-user", "--uts"];
const WITH_HOST_NAMES = skipWhen(
  spawnSync("unshare", [...UNSHARE, "hostname", "a"]).status !== 0,
  "a host name of its own needs unshare",
);

let folder: string;
let opened: AsyncDisposableStack;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "stet-kept-"));
  opened = new AsyncDisposableStack();
  opened.defer(() => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));
});

afterEach(() => opened.disposeAsync());

async function start(options: NodeProcessOptions): Promise<NodeProcess> {
  return opened.adopt(await NodeProcess.start({ folder, ...options }), (node) => node.dispose());
}

/** Starts a node that has a host name and ports of its own, and no `node-name`. */
function startContainer(name: string, options: NodeProcessOptions = {}): Promise<NodeProcess> {
  const script = 'unset RESTATE_NODE_NAME RESTATE_LISTEN_MODE; hostname "$0" && exec "$@"';
  return start({
    ...options,
    name,
    wrap: (command) => ["unshare", ...UNSHARE, "sh", "-c", script, name, ...command],
  });
}

function stet({ node }: NodeProcess, command: string): Promise<string> {
  return eventually(async () => {
    const ended = await runBuilt([...command.split(" "), "--yes"], { env: { STET_ADDRESS: node } });
    expect(ended.exitCode, ended.stdout + ended.stderr).toBe(0);
    return ended.stdout;
  });
}

const json = async (node: NodeProcess, command: string) =>
  JSON.parse(await stet(node, `${command} --json`));

test.for([
  ["1", ["old"]],
  ["2", ["old", "old.2", "old.nodes"]],
] as const)(
  "a new container with %s threads goes on with the data, once the old one has ended",
  WITH_HOST_NAMES,
  async ([threads, entries]) => {
    const settings = { STET_WORKER__THREADS: threads };
    const job = `made anew ${threads}`;
    const old = await startContainer("old", { settings });
    opened.defer(await deployJobs(old.admin));
    const id = await begin(old.ingress, "Jobs/awaited", job);
    await expect(startContainer("early")).rejects.toThrow("which is running. Set node-name");
    await old.dispose();

    const anew = await startContainer("anew", { settings });
    finish(job);

    await eventually(async () => expect(await resultOf(anew.ingress, id)).toBe(job));
    expect(readdirSync(join(folder, "data")).sort()).toEqual(entries);
    expect(anew.log).toContain("node-name is not set: the node continues as");
  },
);

test(
  "three new machines keep two copies, and one that is made anew stays a member",
  WITH_HOST_NAMES,
  async () => {
    const all = await findServerPorts(3);
    const seeds = all.map((ports) => `http://127.0.0.1:${ports[2]}`);
    const settings = { METADATA_CLIENT__ADDRESSES: seeds.join() };
    const on = (volume: number) => ({ settings, folder: join(folder, `${volume}`) });
    const starts = all.map((ports, at) => startContainer(`n${at}`, { ...on(at), ports }));
    const [first, , last] = (await Promise.all(starts)) as [NodeProcess, NodeProcess, NodeProcess];
    await last.dispose();

    const anew = await startContainer("anew", on(2));

    expect(first.log).toContain("The cluster gets a replication of 2");
    expect(await json(anew, "config get")).toMatchObject({ replication: { nodeCopies: 2 } });
    expect(await stet(first, "cluster health")).toContain("healthy");
    const { nodes } = await json(first, "nodes list");
    expect(nodes).toHaveLength(3);
    expect(nodes).toContainEqual(
      expect.objectContaining({ nodeName: "n2", address: expect.stringContaining(anew.node) }),
    );
  },
);

test("a replica that is moving away stays when the replication is raised", async () => {
  const first = await start({ name: "n1", settings: { DEFAULT_NUM_PARTITIONS: "1" } });
  const settings = { METADATA_CLIENT__ADDRESSES: first.node };
  const second = await start({ name: "n2", settings });
  await start({ name: "n3", settings });
  expect(await json(first, "config get")).toMatchObject({ replication: { nodeCopies: 1 } });
  await eventually(async () => {
    expect((await json(first, "cluster status")).metadata.voters).toHaveLength(3);
  });
  // The move lasts while its target is down, as that of a large partition would.
  await second.end();
  await stet(first, "partitions placement set 0 --nodes n2");
  await stet(first, "partitions placement unfreeze 0");

  await stet(first, "config set --replication 2");
  await eventually(async () => {
    const { stdout } = await runBuilt(["cluster", "health"], { env: { STET_ADDRESS: first.node } });
    expect(stdout).toMatch(/about \d+ MiB still to copy/);
  });
  second.spawn();

  expect(await stet(first, "cluster health")).not.toContain("to copy");
  const [{ replicas }] = (await json(first, "partitions placement show")).partitions;
  expect(replicas).toHaveLength(3);
  expect(replicas).toContainEqual({ nodeId: 1, replicaId: 1 });
});
