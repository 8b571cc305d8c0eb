/** Breaks a node by halves. Each function does its harm at once, and returns what ends it. */
import { execFileSync, spawnSync } from "node:child_process";
import {
  closeSync,
  globSync,
  openSync,
  readFileSync,
  readSync,
  renameSync,
  statSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { join } from "node:path";
import { UsageError } from "#fixtures/usage-error";
import { NameServer } from "../production-day/name-server.ts";
import type { ClusterNode, TestCluster } from "./cluster.ts";
import { meshAddressOf, type Network } from "./network.ts";

export type Mend = () => void;

export const CLOCK_AHEAD_MS = 7 * 86_400_000;
export const NETWORK_AWAY_MS = 12_000;
const LOOK_UP_MS = 1_500;
const THIN = "root tbf rate 128kbit burst 4kb latency 400ms";
const LOSS = "numgen random mod 100 lt 20 drop";

/** @throws UsageError if a program that does the harm is missing */
export function requireHarmTools(): void {
  const missing = ["cc", "tc", "nft"].filter((name) => spawnSync(name, ["-V"]).error !== undefined);
  if (missing.length === 0) return;
  throw new UsageError(
    `Breaking a node by halves needs ${missing.join(", ")}: install gcc, iproute2 and nftables`,
  );
}

/** No sync returns, nor any write in the background. The cluster needs `isBreakable`. */
export function hangDisk(node: ClusterNode): Mend {
  return control(node, "hang 2");
}

/** Each sync takes 500 ms longer. The cluster needs `isBreakable`. */
export function slowDisk(node: ClusterNode): Mend {
  return control(node, "sync-ms 500");
}

/** The wall clock jumps a week ahead. The cluster needs `isBreakable`. */
export function advanceClock(node: ClusterNode): Mend {
  return shiftClock(node, CLOCK_AHEAD_MS);
}

/** The wall clock is off by this much, also after a restart. The cluster needs `isBreakable`. */
export function shiftClock(node: ClusterNode, offsetMs: number): Mend {
  return control(node, `clock-ms ${offsetMs}`);
}

/** The link to the other nodes carries 128 kbit/s in each direction. */
export function thinLink({ network }: TestCluster, { index }: ClusterNode): Mend {
  const change = (verb: string, what: string): void => {
    run(network.wrap(index, `tc qdisc ${verb} dev mesh ${what}`.split(" ")));
    run(`tc qdisc ${verb} dev mesh${index} ${what}`.split(" "));
  };
  change("add", THIN);
  return () => change("del", "root");
}

/** The link to the other nodes loses a fifth of the packets in each direction. */
export function losePackets(cluster: TestCluster, node: ClusterNode): Mend {
  // A drop at the receiver is silent, while the sender's own kernel would tell TCP of it.
  const source = `ip saddr ${meshAddressOf(node.index)}`;
  const mends = cluster.nodes.map((each) =>
    filter(cluster, each, `iifname mesh ${each === node ? "" : source} ${LOSS}`),
  );
  return () => {
    for (const mend of mends) mend();
  };
}

/** What the deployment at `host:port` sends to this node vanishes. */
export function hideDeployment(cluster: TestCluster, node: ClusterNode, address: string): Mend {
  const { hostname, port } = new URL(`http://${address}`);
  return filter(cluster, node, `ip saddr ${hostname} tcp sport ${port} drop`);
}

/** No node reaches another one, while clients reach them all. */
export function cutAllLinks({ network, nodes }: TestCluster): Mend {
  const links = nodes.flatMap((from) =>
    nodes.filter((to) => to !== from).map((to) => [from.index, to.index] as const),
  );
  for (const link of links) network.cutLink(...link);
  return () => {
    for (const link of links) network.healLink(...link);
  };
}

export function slowLookUps(names: NameServer): Mend {
  names.delayMs = LOOK_UP_MS;
  return () => {
    names.delayMs = 0;
  };
}

/**
 * Flips bits, evenly spread over the node's largest table files. Only the node can mend that. One
 * bit could go unnoticed: the node never reads a cached block again, not even for a compaction.
 */
export function flipBits({ name, process }: ClusterNode): void {
  const [files, places] = [3, 32];
  const largest = globSync(join(process.dataFolder, "db/**/*.sst"))
    .map((path) => ({ path, size: statSync(path, { throwIfNoEntry: false })?.size ?? 0 }))
    .filter(({ size }) => size > 0)
    .toSorted((a, b) => b.size - a.size)
    .slice(0, files)
    .map(({ path, size }) => ({ file: openSync(path, "r+"), size }));
  if (largest.length === 0) throw new Error(`${name} has no table file yet`);
  const byte = Buffer.alloc(1);
  for (const { file, size } of largest) {
    for (let place = 1; place <= places; place++) {
      const at = Math.floor((size * place) / (places + 1));
      readSync(file, byte, 0, 1, at);
      writeSync(file, Buffer.of(byte.readUint8() ^ 4), 0, 1, at);
    }
    closeSync(file);
  }
}

/** Reads of the node's present files of large values fail. The cluster needs `isBreakable`. */
export function failReads(node: Pick<ClusterNode, "name" | "process">): Mend {
  const files = globSync(join(node.process.dataFolder, "db/**/*.blob"));
  if (files.length === 0) throw new Error(`${node.name} has no file of large values yet`);
  // A compaction may have deleted a file by now, so this command may fail for some.
  spawnSync("chmod", ["+t", ...files]);
  return control(node, "bad-reads 1");
}

export function hasReplacedStore({ process }: ClusterNode): boolean {
  return globSync(join(process.dataFolder, "db.damaged-*")).length > 0;
}

/** Moves the names among the nodes from the hosts file of `createNamedNetwork` to a name server. */
export async function serveNodeNames(network: Network, hostsFile: string): Promise<NameServer> {
  const lines = readFileSync(hostsFile, "utf8").split("\n");
  const moved = lines.filter((line) => line.endsWith(".mesh"));
  const table = Object.fromEntries(moved.map((line) => line.split(" ").toReversed()));
  const host = network.deploymentHost;
  const names = await NameServer.install(table, { host, file: `${hostsFile}.resolver` });
  names.promptClient = host;
  writeFileSync(hostsFile, lines.filter((line) => !moved.includes(line)).join("\n"));
  return names;
}

function control({ process }: Pick<ClusterNode, "process">, fault: string): Mend {
  const file = join(process.folder, `${process.name}.faults`);
  const write = (text: string): void => {
    writeFileSync(`${file}.new`, text);
    renameSync(`${file}.new`, file);
  };
  write(`${fault}\n`);
  return () => write("");
}

function filter({ network }: TestCluster, { index }: ClusterNode, rule: string): Mend {
  const nft = (script: string): void => run(network.wrap(index, ["nft", script]));
  nft(`table ip harm { chain in { type filter hook input priority 0; ${rule}; }; }`);
  return () => nft("delete table ip harm");
}

function run([program = "", ...parameters]: readonly string[]): void {
  execFileSync(program, parameters);
}
