// An awakeable is resolved through the admin API, as scripts do that try again.
import { expect, test } from "vitest";
import type { AdminServices } from "#api/admin/admin-services";
import { completeWaitRoute } from "#api/admin/routes/complete-wait";
import { findSteps, type StepsQuery } from "#api/admin/views/journal-view";
import { encodeJson } from "#base/json-bytes";
import {
  encodeSignal,
  formatAwakeableId,
  type JournalEntry,
  NOTIFICATION_TYPES,
} from "#core/model/index";
import type { JournalQuery } from "#core/state-machine/index";
import { idIn } from "#fixtures/partition-cluster";
import type { InspectedPartition, PartitionRequest } from "#runtime/partition/index";

const ID = idIn(0, "waits");
const AWAKEABLE = formatAwakeableId(ID, 17);

/** An invocation that goes on waiting, with a leader that knows what this format allows. */
function start(format: number) {
  const entries: JournalEntry[] = [];
  const state = {
    invocations: { get: () => ({ kind: "suspended", metadata: {}, journal: entries }) },
    journals: { select: (_: string, { from, end }: JournalQuery) => entries.slice(from, end) },
  };
  const read = async (question: (of: typeof state) => unknown) => question(state);
  const inspect = async ({ name, request }: { name: string; request: StepsQuery }) => {
    if (name === "console.invocation")
      return encodeJson({ id: ID, ended_at: null, waiting_for: [] });
    if (format < 4) throw new Error(`The build before does not know ${name}`);
    return encodeJson(await findSteps({ read } as unknown as InspectedPartition, request));
  };
  const request = async (_id: unknown, asked: PartitionRequest) => {
    if (asked.kind !== "append-signal") throw new Error(`Unexpected request ${asked.kind}`);
    const body = encodeSignal(asked.signal, asked.result);
    entries.push({ type: NOTIFICATION_TYPES.signal, body, appendedAtMs: 1 });
    return { kind: "done" };
  };
  const services = {
    format: () => format,
    inspection: { partitionOf: () => 0, inspect },
    partitions: { request },
    payloadRules: { checkSize: () => undefined },
  } as unknown as AdminServices;
  const complete = (result: object) => {
    const asked = { params: { invocation_id: ID }, body: { awakeable: AWAKEABLE, ...result } };
    return completeWaitRoute.handle(asked as never, services);
  };
  return { entries, complete };
}

test("an awakeable is resolved while its leader is of the build before", async () => {
  const { entries, complete } = start(3);

  expect(await complete({ value: "yes" })).toMatchObject({ status: 200 });
  expect(entries).toHaveLength(1);
});

test.each([
  [{ value: "yes" }, [{ value: "no" }, { failure: '"yes"' }]],
  [{ failure: "late" }, [{ failure: "early" }, { value: "late" }]],
])("%j may be sent again, and no other result", async (result, others) => {
  const { entries, complete } = start(4);
  await complete(result);

  expect(await complete(result)).toMatchObject({ status: 200 });
  for (const other of others) {
    await expect(complete(other)).rejects.toMatchObject({ code: "INVOCATION_CONFLICT" });
  }
  expect(entries).toHaveLength(1);
});
