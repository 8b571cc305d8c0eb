import { findServerPorts } from "#fixtures/free-ports";
import { NodeProcess } from "#fixtures/node-process";

/** Starts a cluster of two partitions, and adds its nodes to the list that the test disposes of. */
export async function startNodes(
  nodes: NodeProcess[],
  count: number,
  settingsOf: (index: number) => Readonly<Record<string, string>>,
): Promise<void> {
  const ports = await findServerPorts(count);
  const starting = ports.map((own, index) =>
    NodeProcess.start({
      name: `node-${index + 1}`,
      ports: own,
      settings: {
        METADATA_CLIENT__ADDRESSES: `http://127.0.0.1:${ports[0]?.[2]}`,
        AUTO_PROVISION: `${index === 0}`,
        DEFAULT_NUM_PARTITIONS: "2",
        DEFAULT_REPLICATION: `${count}`,
        ...settingsOf(index),
      },
      startsUnready: true,
    }),
  );
  nodes.push(...(await Promise.all(starting)));
  await Promise.all(nodes.map((node) => node.whenListening()));
}
