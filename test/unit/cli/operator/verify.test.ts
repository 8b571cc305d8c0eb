// `stet partitions verify` while leaders move.
import { expect, test } from "vitest";
import { node, partition, runCommand } from "./fake-cluster.ts";

test.each([
  { moves: 0, isSilent: false, asked: ["0,1"], exitCode: 0 },
  { moves: 1, isSilent: false, asked: ["0,1", "1"], exitCode: 0 },
  { moves: 9, isSilent: false, asked: ["0,1", "1", "1"], exitCode: 1 },
  { moves: 0, isSilent: true, asked: ["0,1"], exitCode: 1 },
])("after $moves moves of a leader, it has asked for $asked", async (row) => {
  const asked: string[] = [];
  let term = 0;
  const verify = ({ partitionIds }: Record<string, unknown>) => {
    asked.push(`${partitionIds}`);
    const isMoved = term < row.moves;
    if (isMoved) term++;
    const answered = (partitionIds as number[]).filter(
      (id) => id === 0 || !(isMoved || row.isSilent),
    );
    return { partitions: answered.map((id) => ({ partitionId: id, kind: "equal", count: 3 })) };
  };
  const answers = {
    "nodes.list": () => ({ nodes: [node(1)] }),
    "partitions.list": () => ({ partitions: [partition(), partition({ partitionId: 1, term })] }),
    "partitions.verify": verify,
  };

  const { exitCode } = await runCommand("partitions verify", { answers });

  expect([asked, exitCode]).toEqual([row.asked, row.exitCode]);
});
