// Random records against a store with little room, and against maps that hold the same in plain
// sight. Rows leave memory, writes and reads take their time, records miss rows and are undone,
// others ask meanwhile, and the process crashes.
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { COMMAND_TYPES, type InvocationId, type JournalEntry } from "#core/model/index";
import type { PartitionState } from "#core/state-machine/index";
import type { KeyRange, KeyValueRow, ScanOptions, WriteBatch } from "#engine";
import { MemoryEngine } from "#engine";
import { type RoomSizes, TestPartition } from "#fixtures/partition";
import { bytes, isLocalId, local } from "#fixtures/partition-commands";

const RUNS = Number(process.env["PARTITION_RUNS"] ?? 150);
/** A bound for hangs, not for speed. */
const TIMEOUT_MS = 600_000 + RUNS * 100;
const LOADS_MAX = 1_000;
/** More than are removed one by one, or read at once. */
const MANY = 300;
const OBJECTS = ["/Object/a", "/Object/b"];

/** An engine that takes its time; what it reads is of the start or the end of that time. */
class SlowEngine extends MemoryEngine {
  readonly #delays: Iterator<number>;

  constructor(delays: Iterable<number>) {
    super();
    this.#delays = delays[Symbol.iterator]();
  }

  override get(key: Uint8Array): Promise<Uint8Array | undefined> {
    return this.#late(() => super.get(key));
  }

  override getMany(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    return this.#late(() => super.getMany(keys));
  }

  override scan(range: KeyRange, options?: ScanOptions): Promise<KeyValueRow[]> {
    return this.#late(() => super.scan(range, options));
  }

  override write(batch: WriteBatch): Promise<void> {
    return this.#late(() => super.write(batch));
  }

  async #late<T>(work: () => Promise<T>): Promise<T> {
    const turns = this.#delays.next().value as number;
    const early = turns % 2 === 0 ? await work() : undefined;
    for (let turn = 0; turn < turns; turn++) await undefined;
    return turns % 2 === 0 ? (early as T) : work();
  }
}

/** What is stored, as plain as can be. */
interface Model {
  sequence: number;
  readonly states: Map<string, Map<string, string>>;
  readonly owners: Map<string, InvocationId>;
  readonly queues: Map<string, { readonly sequence: number; readonly id: InvocationId }[]>;
  readonly journals: Map<InvocationId, string[]>;
}

/** One operation, and what it has to answer. */
interface Operation {
  readonly expected: unknown;
  run(state: PartitionState): unknown;
}

interface Step {
  readonly what: (typeof STEPS)[number];
  readonly where: number;
  readonly detail: number;
  /** The last operation of its record. */
  readonly isLast: boolean;
}

const STATE_STEPS = ["get", "get-all", "set", "set", "delete", "clear", "set-many"] as const;
const QUEUE_STEPS = [
  "enter",
  "enter",
  "enter",
  "leave",
  "leave",
  "withdraw",
  "enter-many",
] as const;
const JOURNAL_STEPS = ["append", "append", "read", "read-index", "remove"] as const;
const OTHER_STEPS = ["flush", "flush", "ask", "ask", "pause", "crash"] as const;
const STEPS = [...STATE_STEPS, ...QUEUE_STEPS, ...JOURNAL_STEPS, ...OTHER_STEPS] as const;

/** Steps about one kind of rows, mostly. */
const stepsArbitrary = fc
  .constantFrom<readonly Step["what"][]>(STATE_STEPS, QUEUE_STEPS, JOURNAL_STEPS, STEPS)
  .chain((kind) =>
    fc.array(
      fc.record<Step>({
        what: fc.constantFrom(...kind, ...OTHER_STEPS),
        where: fc.nat({ max: 1 }),
        detail: fc.nat({ max: 5 }),
        isLast: fc.boolean(),
      }),
      { minLength: 5, maxLength: 100, size: "max" },
    ),
  );

function emptyModel(): Model {
  return {
    sequence: 0,
    states: new Map(),
    owners: new Map(),
    queues: new Map(),
    journals: new Map(),
  };
}

/** Copies all that an operation may change. Rows never change, so the copies share them. */
function copyOf({ sequence, states, owners, queues, journals }: Model): Model {
  return {
    sequence,
    states: new Map([...states].map(([instance, state]) => [instance, new Map(state)])),
    owners: new Map(owners),
    queues: new Map([...queues].map(([instance, queue]) => [instance, [...queue]])),
    journals: new Map([...journals].map(([id, journal]) => [id, [...journal]])),
  };
}

/** Changes the model, and tells how to do the same to the store. */
function operationOf(model: Model, { what, where, detail }: Step): Operation[] {
  const instance = OBJECTS[where] as string;
  if (isOneOf(STATE_STEPS, what)) return stateOperation(model, instance, { what, detail });
  if (isOneOf(QUEUE_STEPS, what)) return queueOperation(model, instance, { what, detail });
  if (isOneOf(JOURNAL_STEPS, what)) return journalOperation(model, local(`j${where}`), what);
  return [];
}

function isOneOf<T extends string>(all: readonly T[], what: string): what is T {
  return all.includes(what as T);
}

function stateOperation(
  { states, sequence }: Model,
  instance: string,
  { what, detail }: { readonly what: (typeof STATE_STEPS)[number]; readonly detail: number },
): Operation[] {
  const state = states.get(instance) ?? new Map<string, string>();
  states.set(instance, state);
  const key = `key-${detail}`;
  const set = (name: string): Operation => {
    const value = `${sequence}-${state.size}`;
    state.set(name, value);
    return {
      expected: undefined,
      run: (at) => at.objects.setStateValue(instance, name, bytes(value)),
    };
  };
  switch (what) {
    case "get": {
      const run = (at: PartitionState) => textOf(at.objects.stateValue(instance, key));
      return [{ expected: state.get(key), run }];
    }
    case "get-all":
      return [{ expected: sorted(state), run: (at) => stateOf(at, instance) }];
    case "set":
      return [set(key)];
    case "set-many":
      return Array.from({ length: MANY }, (_, i) => set(`key-${i}`));
    case "delete":
      state.delete(key);
      return [
        { expected: undefined, run: (at) => at.objects.setStateValue(instance, key, undefined) },
      ];
    case "clear":
      state.clear();
      return [{ expected: undefined, run: (at) => at.objects.clearState(instance) }];
  }
}

function queueOperation(
  model: Model,
  instance: string,
  { what, detail }: { readonly what: (typeof QUEUE_STEPS)[number]; readonly detail: number },
): Operation[] {
  const queue = model.queues.get(instance) ?? [];
  model.queues.set(instance, queue);
  switch (what) {
    case "enter":
      return [enter(model, instance)];
    case "enter-many":
      return Array.from({ length: MANY }, () => enter(model, instance));
    case "withdraw": {
      const [withdrawn] = queue.splice(detail, 1);
      if (withdrawn === undefined) return [];
      const { sequence } = withdrawn;
      return [{ expected: undefined, run: (at) => at.objects.removeInboxItem(instance, sequence) }];
    }
    case "leave": {
      if (!model.owners.has(instance)) return [];
      const next = queue.shift()?.id;
      if (next === undefined) model.owners.delete(instance);
      else model.owners.set(instance, next);
      return [{ expected: next, run: (at) => passLock(at, instance) }];
    }
  }
}

function enter(model: Model, instance: string): Operation {
  const sequence = ++model.sequence;
  const id = local(`${sequence}`);
  const isFree = !model.owners.has(instance);
  if (isFree) model.owners.set(instance, id);
  else model.queues.get(instance)?.push({ sequence, id });
  return {
    expected: isFree,
    run: (at) => {
      const isLockFree = at.objects.lock(instance) === undefined;
      const number = at.nextSequence();
      if (isLockFree) at.objects.setLock(instance, id);
      else at.objects.addInboxItem(instance, number, { kind: "invocation", invocationId: id });
      return isLockFree;
    },
  };
}

/** As `releaseLock` of the state machine. */
function passLock(at: PartitionState, instance: string): InvocationId | undefined {
  const head = at.objects.inboxHead(instance);
  const next = head?.item.kind === "invocation" ? head.item.invocationId : undefined;
  if (head !== undefined) at.objects.removeInboxItem(instance, head.sequence);
  at.objects.setLock(instance, next);
  return next;
}

const isOdd = (text = "") => /[13579]$/.test(text);
const ODD = {
  name: "odd",
  keep: (entry: JournalEntry) => (isOdd(textOf(entry.body)) ? entry : undefined),
};

function journalOperation(
  { journals, sequence }: Model,
  id: InvocationId,
  what: (typeof JOURNAL_STEPS)[number],
): Operation[] {
  const present = journals.get(id);
  if (what === "append") {
    const journal = present ?? [];
    journals.set(id, journal);
    const index = journal.length;
    const text = `${sequence}-${index}`;
    journal.push(text);
    const entry = { type: COMMAND_TYPES.input, body: bytes(text), appendedAtMs: 1 };
    const run = (at: PartitionState) => {
      if (index === 0) at.journals.create(id);
      at.journals.append(id, index, entry);
    };
    return [{ expected: undefined, run }];
  }
  if (present === undefined) return [];
  if (what === "read") return [{ expected: [...present], run: (at) => journalOf(at, id) }];
  if (what === "read-index") {
    const from = sequence % present.length;
    const run = (at: PartitionState) => textOf(at.journals.index(id).entry(from)?.body);
    const odd = (at: PartitionState) =>
      at.journals.select(id, { from, filter: ODD }).map(({ body }) => textOf(body));
    return [
      { expected: present[from], run },
      { expected: present.slice(from).filter(isOdd), run: odd },
    ];
  }
  journals.delete(id);
  const { length } = present;
  return [{ expected: undefined, run: (at) => at.journals.delete(id, length) }];
}

function textOf(value: Uint8Array | undefined): string | undefined {
  return value === undefined ? undefined : new TextDecoder().decode(value);
}

function sorted(state: ReadonlyMap<string, unknown> | undefined): string[] {
  return [...(state ?? [])].map(([key, value]) => `${key}=${value}`).sort();
}

function stateOf(at: PartitionState, instance: string): string[] {
  const values = [...at.objects.stateValues(instance)];
  return sorted(new Map(values.map(([key, value]) => [key, textOf(value)])));
}

function journalOf(at: PartitionState, id: InvocationId): (string | undefined)[] {
  return at.journals.view(id).entries.map(({ body }) => textOf(body));
}

/** A store and a model that have applied the same. */
class Twins {
  #partition: TestPartition;
  /** For each record, the journals that it removes. */
  readonly #removals: InvocationId[][] = [];
  readonly #sizes: RoomSizes;
  /** What the store has to say between records. */
  #model = emptyModel();
  readonly #records: (readonly Operation[])[] = [];
  /** Questions and writes that are under way. */
  #started: Promise<void>[] = [];
  misses = 0;

  constructor(partition: TestPartition, sizes: RoomSizes) {
    this.#partition = partition;
    this.#sizes = sizes;
  }

  async play(steps: readonly Step[]): Promise<void> {
    let next = copyOf(this.#model);
    let record: Operation[] = [];
    for (const step of steps) {
      record.push(...operationOf(next, step));
      if (!step.isLast) continue;
      await this.#apply(record, next);
      next = copyOf(next);
      record = [];
      if (step.what === "flush") this.#started.push(this.#partition.flush());
      if (step.what === "ask") this.#ask(step);
      if (step.what === "pause") for (let turn = 0; turn < 20; turn++) await undefined;
      if (step.what === "crash") await this.#crash();
    }
    await this.settle();
  }

  async #apply(record: readonly Operation[], after: Model): Promise<void> {
    const before = [...this.#model.journals];
    const isKept = ([id, [first]]: (typeof before)[number]) =>
      after.journals.get(id)?.[0] === first;
    this.#removals.push(before.filter((journal) => !isKept(journal)).map(([id]) => id));
    await this.#run(record, after);
    this.#records.push(record);
  }

  async #run(record: readonly Operation[], after: Model): Promise<void> {
    const { store } = this.#partition;
    for (let loads = 0; ; loads++) {
      try {
        const answers = record.map(({ run }) => run(store));
        expect(answers).toEqual(record.map(({ expected }) => expected));
        store.commitRecord(store.appliedIndex + 1);
        store.trim();
        this.#model = after;
        return;
      } catch (error) {
        const missing = store.missingOf(error);
        if (missing === undefined || loads === LOADS_MAX) throw error;
        store.rollBackRecord();
        this.misses++;
        await missing.load();
      }
    }
  }

  /** Asks while records are applied; what is answered is true at that moment. */
  #ask({ where, detail }: Step): void {
    const instance = OBJECTS[where] as string;
    const id = local(`j${where}`);
    const asked = this.#partition.read((at) => {
      const { states, queues, journals } = this.#model;
      if (detail % 3 === 0) {
        expect(stateOf(at, instance)).toEqual(sorted(states.get(instance)));
      } else if (detail % 3 === 1) {
        const sequences = queues.get(instance)?.map(({ sequence }) => sequence) ?? [];
        expect([...at.objects.inbox(instance).keys()]).toEqual(sequences);
      } else if (journals.has(id)) expect(journalOf(at, id)).toEqual(journals.get(id));
    });
    this.#started.push(asked);
    // It is looked at in the end.
    asked.catch(() => undefined);
    if (detail % 3 === 2) this.#replay(id);
  }

  /** Reads a journal in pieces while it grows and is written. */
  #replay(id: InvocationId): void {
    const expected = this.#model.journals.get(id);
    if (expected === undefined) return;
    const recordCount = this.#records.length;
    const wasRemoved = () => this.#removals.slice(recordCount).some((ids) => ids.includes(id));
    const read = async () => {
      const texts: (string | undefined)[] = [];
      for await (const piece of this.#partition.store.journals.pieces(id, expected.length)) {
        texts.push(...piece.map(({ body }) => textOf(body)));
      }
      expect(texts).toEqual(expected);
    };
    const replayed = read().catch((error: unknown) => {
      if (!wasRemoved()) throw error;
    });
    this.#started.push(replayed);
    replayed.catch(() => undefined);
  }

  async #crash(): Promise<void> {
    await this.settle();
    this.#partition = await this.#partition.crash(this.#sizes);
    for (const record of this.#records.slice(this.#partition.store.appliedIndex)) {
      await this.#run(record, this.#model);
    }
  }

  async settle(): Promise<void> {
    await Promise.all(this.#started);
    this.#started = [];
  }

  /** Compares all that there is, and once more after it was read again. */
  async compare(): Promise<void> {
    const { states, queues, owners, journals } = this.#model;
    await this.#partition.flush();
    for (const partition of [this.#partition, await this.#partition.crash(this.#sizes)]) {
      for (const instance of OBJECTS) {
        const found = await partition.read((at) => ({
          state: stateOf(at, instance),
          queue: [...at.objects.inbox(instance).keys()],
          owner: at.objects.lock(instance),
        }));
        expect(found).toEqual({
          state: sorted(states.get(instance)),
          queue: queues.get(instance)?.map(({ sequence }) => sequence) ?? [],
          owner: owners.get(instance),
        });
      }
      for (const [id, journal] of journals) {
        expect(await partition.read((at) => journalOf(at, id))).toEqual(journal);
      }
    }
    const tables = await this.#partition.tables();
    const stored = { state: 0, inbox: 0, journal: 0 };
    for await (const _ of tables.state()) stored.state++;
    for await (const _ of tables.inbox()) stored.inbox++;
    for await (const _ of tables.journal()) stored.journal++;
    const count = (all: Iterable<{ size: number } | { length: number }>) =>
      [...all].reduce((sum, rows) => sum + ("size" in rows ? rows.size : rows.length), 0);
    expect(stored).toEqual({
      state: count(states.values()),
      inbox: count(queues.values()),
      journal: count(journals.values()),
    });
  }
}

describe("a store with little room", { timeout: TIMEOUT_MS }, () => {
  test("answers as if all were in memory, and holds no row more", async () => {
    let misses = 0;
    const property = fc.asyncProperty(
      stepsArbitrary,
      fc.constantFrom(1, 1_000, 10_000),
      fc.iterator(fc.nat({ max: 30 }), { minLength: Number.POSITIVE_INFINITY }),
      fc.constantFrom(5, 2 ** 20),
      async (steps, room, delays, journalPieceBytes) => {
        const rooms = { invocations: 1, instances: 1, groups: room, journals: room, entries: room };
        const sizes = { ...rooms, journalPieceBytes };
        const engine = new SlowEngine(delays);
        const twins = new Twins(await TestPartition.open(sizes, engine, isLocalId), sizes);
        await twins.play(steps);
        await twins.compare();
        misses += twins.misses;
      },
    );
    await fc.assert(property, { numRuns: RUNS });
    expect(misses).toBeGreaterThan(RUNS);
  });
});
