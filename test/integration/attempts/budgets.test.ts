// A pause costs no budget while its call waits for the only slot of a node.
import { afterAll, beforeAll, expect, test } from "vitest";
import { eventually } from "#fixtures/eventually";
import { NodeProcess } from "#fixtures/node-process";
import { runBuilt } from "#fixtures/run-built";
import { exchange } from "#fixtures/webhooks";
import { begin, deployJobs, finish, resultOf, startsOf } from "./jobs.ts";

let node: NodeProcess;
let undeploy: () => void;

beforeAll(async () => {
  node = await NodeProcess.start({
    settings: { DEFAULT_NUM_PARTITIONS: "2", WORKER__INVOKER__CONCURRENT_INVOCATIONS_LIMIT: "1" },
  });
  undeploy = await deployJobs(node.admin);
});

afterAll(async () => {
  await node?.dispose();
  undeploy?.();
});

test.each([
  ["budget", ""],
  ["slots", "--concurrency 1"],
  ["held", "--concurrency 1 --hold until-end"],
])("a call that is paused three times before it starts pays once (%s)", async (scope, more) => {
  const rule = `rules set ${scope} --budget 10/1d ${more}`.trim().split(" ");
  const { exitCode, stderr } = await runBuilt(rule, { env: { RESTATE_ADMIN_URL: node.admin } });
  expect(exitCode, stderr).toBe(0);
  const whenLeft = (left: number) =>
    eventually(async () => {
      const { json } = await exchange("GET", `${node.ingress}/stet.limits/@${scope}`);
      expect(json.budgets).toMatchObject([{ left }]);
    });
  await begin(node.ingress, "Jobs/awaited", `before ${scope}`);
  const url = `${node.ingress}/restate/scope/${scope}/send/Jobs/awaited`;
  const id = (await exchange("POST", url, scope)).json.invocationId;

  for (let pauses = 0; pauses < 3; pauses++) {
    await whenLeft(9);
    await exchange("PATCH", `${node.admin}/invocations/${id}/pause`);
    await whenLeft(10);
    await exchange("PATCH", `${node.admin}/invocations/${id}/resume`);
  }
  finish(`before ${scope}`);
  finish(scope);

  expect([await resultOf(node.ingress, id), startsOf(scope)]).toEqual([scope, 1]);
  await whenLeft(9);
});
