// Inputs and results that an operator enters.
import { describe, expect, test } from "vitest";
import { decodeEntryDetails } from "#core/journal/index";
import { decodeInput, type InvocationId } from "#core/model/index";
import { repliesOf, TestPartition } from "#fixtures/partition";
import {
  bytes,
  command,
  END,
  invoke,
  KEPT,
  local,
  OTHER_DEPLOYMENT,
  output,
  PIN,
  run,
  runResult,
} from "#fixtures/partition-commands";
import { assertPartitionInvariants } from "#fixtures/partition-invariants";

const [id, fresh] = [local("old"), local("fresh")];
const asked = { invocationId: id, requestId: { epoch: 1, sequence: 1 } } as const;
const keep = { ...asked, pinChange: { kind: "keep" } } as const;
const given = (index: number) =>
  ({ index, result: { kind: "success", value: bytes("by hand") } }) as const;
const REFUSED = [{ kind: "refused", reason: { kind: "index-out-of-range" } }];

/** Input, Run, +Run, Sleep, Run: the last two have no result. */
async function atStep(): Promise<TestPartition> {
  const partition = await TestPartition.open();
  await partition.apply(invoke(id));
  const sleep = command({ kind: "sleep", wakeUpTimeMs: partition.nowMs + 10, completionId: 2 });
  await partition.attempt(id, PIN, run(1), runResult(1, "first"), sleep, run(3));
  return partition;
}

async function payloadsOf(partition: TestPartition, of: InvocationId): Promise<readonly string[]> {
  const entries = await partition.store.read((state) => state.journals.view(of).entries);
  const payloads = entries.flatMap((entry) => decodeEntryDetails(of, entry).result ?? []);
  return payloads.map((payload) => Buffer.from(payload).toString());
}

describe("a step without a result", () => {
  const resume = { kind: "resume-invocation", ...keep } as const;

  test.each(["invoked", "paused"])(
    "of one that is %s gets it, for a new attempt",
    async (status) => {
      const partition = await atStep();
      if (status === "paused") await partition.apply({ kind: "pause-invocation", ...asked });

      const effects = await partition.apply({ ...resume, given: given(4) });

      const aborts = status === "invoked" ? ["abort"] : [];
      expect(effects.map(({ kind }) => kind)).toEqual([...aborts, "invoke", "reply"]);
      expect((await payloadsOf(partition, id)).slice(1)).toEqual(["first", "by hand"]);
      await assertPartitionInvariants(partition);
    },
  );

  test.each([
    [7, [{ kind: "done" }], 6, OTHER_DEPLOYMENT],
    [4, [{ kind: "refused" }], 5, expect.not.stringMatching(OTHER_DEPLOYMENT)],
  ])("gets it only if it can move to a deployment of version %i", async (max, ...expected) => {
    const partition = await atStep();
    const range = { minProtocolVersion: 4, maxProtocolVersion: max, lenient: false };
    const pinChange = { kind: "move", deploymentId: OTHER_DEPLOYMENT, ...range } as const;

    const effects = await partition.apply({ ...resume, pinChange, given: given(4) });

    const status = await partition.invocation(id);
    const { journal, pin } = status?.kind === "invoked" ? status : {};
    expect([repliesOf(effects), journal?.length, pin?.deploymentId]).toMatchObject(expected);
  });

  test("keeps it when the attempt before brings its own", async () => {
    const partition = await atStep();
    const before = await partition.invocation(id);
    await partition.apply({ ...resume, given: given(4) });

    const token = before?.kind === "invoked" ? before.token : -1;
    const events = [runResult(3, "late"), output(), END];
    await partition.apply({ kind: "attempt-event", invocationId: id, token, events });

    expect(await partition.status(id)).toBe("invoked");
    expect((await payloadsOf(partition, id)).slice(1)).toEqual(["first", "by hand"]);
  });

  test.each([0, 1, 2, 3, 5])("is not entry %i, which changes nothing", async (index) => {
    const partition = await atStep();

    const effects = await partition.apply({ ...resume, given: given(index) });

    expect([effects.length, repliesOf(effects)]).toEqual([1, REFUSED]);
    expect(await partition.journal(id)).toHaveLength(5);
  });
});

describe("a restart", () => {
  const restart = {
    kind: "restart-invocation",
    ...keep,
    newInvocationId: fresh,
    retention: KEPT,
  } as const;

  async function killed(): Promise<TestPartition> {
    const partition = await TestPartition.open();
    await partition.apply(invoke(id));
    await partition.attempt(id, PIN, run(1), runResult(1, "first"), run(2));
    await partition.apply({ kind: "kill-invocation", ...asked });
    return partition;
  }

  test.each([
    ["another input", { from: 0 }, []],
    ["another result", { from: 1, given: given(1) }, ["by hand"]],
    ["a result that never came", { from: 3, given: given(3) }, ["first", "by hand"]],
  ])("takes %s, and leaves the old journal alone", async (_, edit, results) => {
    const partition = await killed();
    const old = await payloadsOf(partition, id);

    await partition.apply({ ...restart, ...edit, input: bytes("new") });

    expect(await payloadsOf(partition, fresh)).toEqual(["new", ...results]);
    expect(await payloadsOf(partition, id)).toEqual(old);
    await assertPartitionInvariants(partition);
  });

  test("keeps the headers, but for those that describe the old input", async () => {
    const partition = await TestPartition.open();
    const old = { "content-length": "2", "content-type": "text/xml", "x-user": "ada" };
    await partition.apply(invoke(id, { headers: Object.entries(old) }));
    await partition.attempt(id, PIN, output(), END);

    await partition.apply({ ...restart, from: 0, input: bytes("new"), inputType: "text/plain" });

    const [first] = await partition.store.read((state) => state.journals.view(fresh).entries);
    const { headers } = decodeInput(first?.body ?? bytes(""));
    expect(Object.fromEntries(headers)).toEqual({ "content-type": "text/plain", "x-user": "ada" });
  });

  test.each([0, 2, 4])("refuses a result for entry %i", async (index) => {
    const partition = await killed();

    const effects = await partition.apply({ ...restart, from: 2, given: given(index) });

    expect(repliesOf(effects)).toEqual(REFUSED);
  });
});
