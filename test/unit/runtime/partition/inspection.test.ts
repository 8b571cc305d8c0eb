// Questions about a partition are answered where it is led, whichever node is asked.
import { afterEach, beforeEach, expect, test } from "vitest";
import { createInspectors } from "#api/admin/views/inspectors";
import { FakeCluster, idIn } from "#fixtures/partition-cluster";
import { bytes, request, target } from "#fixtures/partition-commands";
import { STANDARD_SCHEMA_DEFAULTS } from "#fixtures/schema-defaults";
import { SchemaSnapshot } from "#runtime/schema/index";

let cluster: FakeCluster;

beforeEach(async () => {
  cluster = await FakeCluster.start({ replicas: [1, 2] });
  const clock = { nowMs: () => 5_000, monotonicMs: () => 0 };
  const schema = new SchemaSnapshot({ deployments: [], removed: [] }, 1, STANDARD_SCHEMA_DEFAULTS);
  for (const node of [1, 2]) {
    for (const [name, inspector] of createInspectors(clock, () => schema)) {
      cluster.node(node).host.addInspector(name, inspector);
    }
  }
});

afterEach(async () => {
  await cluster.close();
});

test("every node answers the same, also after a change of leaders", async () => {
  const id = idIn(0, "looked-at");
  const content = request(id, { target: target({ handler: "hold" }), payload: bytes("21") });
  const asked = { kind: "append-invocation", request: content, mode: "send" } as const;
  await cluster.node(1).host.request(id, { ...asked, fresh: true });
  await cluster.node(1).invoker.whenRunning(id);
  const ask = async (node: number, name: string, question: object) => {
    const inspection = { partitionId: 0, name, request: question };
    const answer = await cluster.node(node).host.inspect(inspection);
    return answer && JSON.parse(Buffer.from(answer).toString());
  };

  const here = await ask(1, "console.invocation", { id });
  expect(here).toMatchObject({ id, state: "running", handler: "hold" });
  expect(await ask(3, "console.invocation", { id })).toEqual(here);

  await cluster.group(0).elect(2);
  await cluster.node(2).invoker.whenRunning(id);
  const question = { id, from: 0, limit: 10, previewBytes: 10 };
  const journal = await ask(3, "console.journal", question);
  expect(journal).toMatchObject({ length: 1, steps: { kind: ["input"], result: ["21"] } });
  expect(await ask(3, "console.invocation", { id: idIn(0, "unknown") })).toBeUndefined();
});
