import { expect, test } from "vitest";
import { local } from "#fixtures/partition-commands";
import { RecordGate } from "#runtime/submit/record-gate";
import { stub } from "../../stub.ts";

const [GROUP, RUNNER] = [local("group"), local("runner")];

test.each([
  [undefined, true],
  ["acme", false],
  ["", false],
])(
  "a busy singleton refuses a record of the tenant %j, and names its call: %s",
  async (tenant, isNamed) => {
    const inspect = async ({ request }: { request: unknown }) => {
      const unfinishedId = request === GROUP ? RUNNER : undefined;
      return Buffer.from(JSON.stringify({ isTaken: false, unfinishedId }));
    };
    const partitions = { inspect, partitionOf: () => 0 };
    const gate = new RecordGate(stub(partitions), stub({}), { mayReuseOffsets: false });
    const flow = {
      cost: [],
      refusable: "on-arrival",
      group: { id: GROUP, mode: "refuse" },
      tenant,
    };

    const refusal = await gate.findRefusal(stub({ id: local("record"), flow }));

    expect([refusal?.code, refusal?.message.includes(RUNNER)]).toEqual([
      "INVOCATION_CONFLICT",
      isNamed,
    ]);
  },
);
