import { expect, test } from "vitest";
import type { DeploymentId } from "#core/model/index";
import { TestPartition } from "#fixtures/partition";
import { DEPLOYMENT, invoke, local, PIN } from "#fixtures/partition-commands";

const MOVE = {
  kind: "move",
  deploymentId: "dp_other" as DeploymentId,
  minProtocolVersion: 5,
  maxProtocolVersion: 7,
  lenient: false,
} as const;

test.each([
  ["lets the handler start more steps", { kind: "keep" }, ["retry-now"]],
  [
    "does so too if it names the same deployment",
    { ...MOVE, deploymentId: DEPLOYMENT },
    ["retry-now"],
  ],
  ["lets the handler start none, if it moves the call", MOVE, []],
] as const)("a resume that withdraws a pause %s", async (_, pinChange, kinds) => {
  const [partition, invocationId] = [await TestPartition.open(), local("a")];
  const operation = { invocationId, requestId: undefined };
  await partition.apply(invoke(invocationId));
  await partition.attempt(invocationId, PIN);
  await partition.apply({ kind: "pause-invocation", ...operation, afterStep: true });

  const effects = await partition.apply({ kind: "resume-invocation", ...operation, pinChange });

  expect(effects).toEqual(kinds.map((kind) => ({ kind, invocationId })));
  expect(await partition.invocation(invocationId)).not.toMatchObject({ isPausing: true });
});
