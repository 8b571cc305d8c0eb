import { describe, expect, test, vi } from "vitest";
import type { AuditBatch, AuditSegment } from "#core/state-machine/index";
import { CRAMPED, TestPartition } from "#fixtures/partition";
import { AuditChainVerifier } from "#security/audit/verify-chain";

const DAY_MS = 24 * 60 * 60_000;
const MIB = 1024 * 1024;

/** Sends batches as a node does. */
class Sender {
  readonly #partition: TestPartition;
  readonly #nodeId: number;
  #run = 1;
  #batch = 0;

  constructor(partition: TestPartition, nodeId = 1) {
    this.#partition = partition;
    this.#nodeId = nodeId;
  }

  restart(): void {
    this.#run++;
    this.#batch = 0;
  }

  async send(batch: Partial<AuditBatch>): Promise<AuditBatch> {
    const source = { nodeId: this.#nodeId, run: `run ${this.#run}`, batch: ++this.#batch };
    const sent = { source, begun: [], entries: [], keepFromMs: 0, bytesMax: MIB * 1024, ...batch };
    await append(this.#partition, sent);
    return sent;
  }
}

async function append(partition: TestPartition, batch: AuditBatch): Promise<void> {
  await partition.apply({ kind: "append-audit", ...batch, requestId: undefined });
}

function entry(operation: string, begunId?: number) {
  return { begunId, text: `"operation":${JSON.stringify(operation)},"result":"done"` };
}

async function linesOf(partition: TestPartition): Promise<string[]> {
  const lines: string[] = [];
  for await (const line of (await partition.tables()).audit()) lines.push(line);
  return lines;
}

async function shown(partition: TestPartition): Promise<string[]> {
  const rows = (await linesOf(partition)).map((line) => JSON.parse(line));
  return rows.map(({ number, operation, result }) => `${number} ${operation} ${result}`);
}

function check(lines: readonly string[]): AuditChainVerifier {
  const chain = new AuditChainVerifier();
  for (const line of lines) chain.add(line);
  return chain;
}

describe("the audit log of a partition", () => {
  test("numbers entries of all nodes, and chains them", async () => {
    const partition = await TestPartition.open();
    const [one, two] = [new Sender(partition, 1), new Sender(partition, 2)];

    await one.send({ entries: [entry("a"), entry("Grüße ☃")] });
    await two.send({ entries: [entry("c")] });

    expect(await shown(partition)).toEqual(["1 a done", "2 Grüße ☃ done", "3 c done"]);
    const chain = check(await linesOf(partition));
    expect(chain.fault).toBeUndefined();
    expect(chain.last?.number).toBe(3);
  });

  test("looks through its segments once for a batch, however many there are", async () => {
    const partition = await TestPartition.open();
    const sender = new Sender(partition);
    const look = vi.spyOn(partition.store.audit, "segments");

    await sender.send({ entries: Array.from({ length: 100 }, () => entry("a")) });

    expect(look.mock.calls.length).toBeLessThan(3);
    look.mockRestore();
    await partition.flush();
    const { audit } = (await partition.crash()).store;
    const newest = audit.segments().at(-1);
    expect(newest?.last).toBe(100);
    expect(audit.newestSegment()).toEqual(newest);
  });

  test("goes on with the segment before when a record is taken back", async () => {
    const partition = await TestPartition.open();
    await new Sender(partition).send({ entries: [entry("a")] });
    const { audit } = partition.store;
    const newest = audit.newestSegment();
    expect(newest?.last).toBe(1);

    audit.putSegment({ ...(newest as AuditSegment), first: 2 });
    partition.store.rollBackRecord();

    expect(audit.newestSegment()).toEqual(newest);
  });

  test("takes a batch once, also from a run that has ended", async () => {
    const partition = await TestPartition.open();
    const sender = new Sender(partition);
    const first = await sender.send({ entries: [entry("a")] });
    const second = await sender.send({ entries: [entry("b")] });
    await append(partition, second);
    sender.restart();
    await sender.send({ entries: [entry("c")] });

    await append(partition, first);
    await append(partition, second);

    expect(await shown(partition)).toEqual(["1 a done", "2 b done", "3 c done"]);
  });

  test("says of changes that their node has not ended that their result is unknown", async () => {
    const partition = await TestPartition.open();
    const sender = new Sender(partition);
    const begun = [1, 2].map((id) => ({ id, text: `"operation":"change ${id}"` }));
    await sender.send({ begun });
    await sender.send({ entries: [entry("change 1", 1)] });

    sender.restart();
    await sender.send({});
    await sender.send({});

    expect(await shown(partition)).toEqual(["1 change 1 done", "2 change 2 unknown"]);
  });

  test("says so as well when the node never comes back", async () => {
    const partition = await TestPartition.open();
    await new Sender(partition, 1).send({ begun: [{ id: 1, text: '"operation":"change"' }] });
    const other = new Sender(partition, 2);
    await other.send({});
    expect(await shown(partition)).toEqual([]);

    partition.nowMs += DAY_MS;
    await other.send({});
    await other.send({});

    expect(await shown(partition)).toEqual(["1 change unknown"]);
  });

  test("removes old entries, keeps the chain, and goes on after a crash", async () => {
    const partition = await TestPartition.open();
    const sender = new Sender(partition);
    await sender.send({ entries: [entry("old"), entry("older")] });
    partition.nowMs += 2 * DAY_MS;
    await sender.send({ entries: [entry("new")] });
    const [, before = ""] = await linesOf(partition);

    await sender.send({ keepFromMs: partition.nowMs - DAY_MS });

    const [left = ""] = await linesOf(partition);
    expect(await shown(partition)).toEqual(["3 new done"]);
    expect(check([left]).start?.hash).toBe(JSON.parse(before).hash);

    partition.nowMs += 2 * DAY_MS;
    await sender.send({ keepFromMs: partition.nowMs - DAY_MS });
    expect(await linesOf(partition)).toEqual([]);

    const reopened = await partition.crash(CRAMPED);
    const other = new Sender(reopened, 2);
    await other.send({ entries: [entry("next")] });
    expect(check([left, ...(await linesOf(reopened))])).toMatchObject({
      fault: undefined,
      last: { number: 4 },
    });
  });

  test("removes the oldest entries when there is no room", async () => {
    const partition = await TestPartition.open();
    const sender = new Sender(partition);
    const large = entry("x".repeat(MIB / 4));
    for (let i = 0; i < 20; i++) await sender.send({ entries: [large], bytesMax: 3 * MIB });

    const numbers = (await linesOf(partition)).map((line) => JSON.parse(line).number);

    expect(numbers.length).toBeGreaterThanOrEqual(8);
    expect(numbers.length).toBeLessThanOrEqual(12);
    expect(numbers.at(-1)).toBe(20);
  });
});

describe("the check of a chain", () => {
  test.each([
    ["a changed letter", (lines: string[]) => lines.with(1, lines[1]?.replace("b", "x") ?? "")],
    [
      "a changed hash",
      (lines: string[]) => lines.with(1, lines[1]?.replace(/.("\})$/u, "_$1") ?? ""),
    ],
    ["a missing entry", (lines: string[]) => lines.toSpliced(1, 1)],
    ["an entry that is there twice", (lines: string[]) => lines.toSpliced(1, 0, lines[0] ?? "")],
    ["entries in another order", (lines: string[]) => lines.toReversed()],
  ])("finds %s", async (_, damage) => {
    const partition = await TestPartition.open();
    await new Sender(partition).send({ entries: ["a", "b", "c"].map((name) => entry(name)) });
    const lines = await linesOf(partition);
    expect(check(lines).fault).toBeUndefined();

    expect(check(damage(lines)).fault?.line).toBe(2);
  });

  test("finds an entry that was replaced, with a hash that fits", async () => {
    const [one, other] = [await TestPartition.open(), await TestPartition.open()];
    await new Sender(one).send({ entries: ["a", "b", "c"].map((name) => entry(name)) });
    await new Sender(other).send({ entries: ["a", "x", "c"].map((name) => entry(name)) });
    const lines = await linesOf(one);
    const [, forged = ""] = await linesOf(other);

    expect(check(lines.with(1, forged)).fault).toEqual({
      line: 3,
      problem: "entry 2 was replaced: entry 3 followed another one",
    });
  });
});
