/** The network has the node, its pods and their Services, and no route to anything else. */
import { shell, writeConfig } from "./shell.ts";

export const NODE_NAME = "test-node";
export const NODE_ADDRESS = "10.200.0.1";
export const POD_RANGE = "10.244.0.0/24";
export const SERVICE_RANGE = "10.96.0.0/24";
export const CNI_FOLDER = "/run/cni-config";

export async function createNetwork(): Promise<void> {
  writeConfig("/etc/hosts", `127.0.0.1 localhost\n${NODE_ADDRESS} ${NODE_NAME}\n`);
  writeConfig("/etc/resolv.conf", `nameserver ${NODE_ADDRESS}\n`);
  limitNewPods(undefined);
  await shell(`hostname ${NODE_NAME}
    ip link add node type veth peer name nowhere
    for link in lo node nowhere; do ip link set $link up; done
    ip address add ${NODE_ADDRESS}/32 dev node
    ip route add ${SERVICE_RANGE} dev node src ${NODE_ADDRESS}`);
}

/** Pods that start from now on receive at most this much, from their first packet. */
export function limitNewPods(bitsPerSecond: number | undefined): void {
  const ipam = { type: "host-local", subnet: POD_RANGE, routes: [{ dst: "10.0.0.0/8" }] };
  const plugins: object[] = [{ type: "ptp", ipam }];
  if (bitsPerSecond !== undefined)
    plugins.push({ type: "bandwidth", ingressRate: bitsPerSecond, ingressBurst: 1_000_000 });
  writeConfig(`${CNI_FOLDER}/pods.conflist`, { cniVersion: "0.4.0", name: "pods", plugins });
}

/** Lifts that limit for one pod. Rejects if it had none. */
export async function widenLink(address: string): Promise<void> {
  const [{ dev }] = JSON.parse(await shell(`ip -json route get ${address}`));
  await shell(`tc qdisc delete dev ${dev} root`);
}

/** Drops all packets from and to a pod, until the returned function is called. */
export async function cutOff(address: string): Promise<() => Promise<unknown>> {
  const rules = `table ip cut {
    chain sent { type filter hook prerouting priority 0; ip saddr ${address} drop; }
    chain received { type filter hook postrouting priority 0; ip daddr ${address} drop; }
  }\n`;
  await shell(`nft --file ${writeConfig("cut.nft", rules)}`);
  return () => shell("nft delete table ip cut");
}
