/** Notes that clients and a Kafka topic add to lists, and what has to come of them. */
import type { BackedUpBank } from "../nodes/backed-up-bank.ts";
import { decodeValue, type Handler, type SimAttempt } from "../nodes/sim-attempt.ts";
import { BANK_HANDLERS, type Moves } from "../nodes/sim-bank.ts";
import type { SimCaller } from "../nodes/sim-caller.ts";
import { type SimBroker, SimLog, type SimMessage } from "../nodes/sim-kafka.ts";
import type { HttpAnswer } from "../nodes/sim-ports.ts";

/** Every note has it, and no name does: where it can be read, contents are not encrypted. */
export const MARK = "hush-hush";
/** The scope whose key is destroyed. */
export const DOOMED = "doomed";
export const TOPIC = "notes";
export const DESTINATION = "out";

/** A note in its list, or a move of an account. Results and events have this form. */
export interface Entry {
  readonly list: string;
  readonly position: number;
  readonly text: string;
}

interface List {
  readonly name: string;
  readonly scope: string | undefined;
  readonly key: string;
  /** Of the topic; undefined if a client writes the list. */
  readonly partition: number | undefined;
  /** One for each note: when it was acknowledged, if it was. Records never are. */
  readonly acknowledgedMs: (number | undefined)[];
}

const KEY_DESTROYED = 410;
const TOPIC_ID = "ab".repeat(16);
const ANNOUNCED_ACCOUNTS = ["a0", "a1", "a2"];

function announce(attempt: SimAttempt, body: object): Promise<void> {
  const target = { service: `stet.events.${DESTINATION}`, handler: "send", key: attempt.key };
  return attempt.send(target, body);
}

/** Ticks are events that all look the same, so only their ids tell them apart. */
const ticksAt = (position: number): number => position % 3;

const historyOf = (texts: readonly string[]): string => "".padEnd(9_000, texts.at(-1));

const append: Handler = async (attempt, input) => {
  const { list, text } = input as Entry;
  const texts = ((await attempt.get("texts")) ?? []) as string[];
  const entry: Entry = { list, position: texts.length, text };
  await attempt.set("texts", [...texts, text]);
  // The history is large enough to be compressed, and must always match the list.
  const history = (await attempt.get("history")) ?? historyOf([]);
  if (history !== historyOf(texts)) throw new Error(`The history of ${list} has changed`);
  await attempt.set("history", historyOf([...texts, text]));
  await announce(attempt, entry);
  for (let left = ticksAt(entry.position); left > 0; left--) await announce(attempt, { list });
  return entry;
};

/** After a restore, moves may come in another order: their events are other ones then. */
const add: Handler = async (attempt, input) => {
  const count = (await BANK_HANDLERS.get("Account/add")?.(attempt, input)) as number;
  const { name: text } = input as { readonly name: string };
  const entry: Entry = { list: attempt.key, position: count - 1, text };
  if (ANNOUNCED_ACCOUNTS.includes(attempt.key)) await announce(attempt, entry);
  return count;
};

export const FEATURE_HANDLERS: ReadonlyMap<string, Handler> = new Map(BANK_HANDLERS)
  .set("Ledger/append", append)
  .set("Ledger/read", async (attempt) => (await attempt.get("texts")) ?? [])
  .set("Account/add", add);

/** The events that handlers send for these entries and accounts; a tick is there several times. */
export function eventsOf(entries: readonly Entry[], accounts: ReadonlyMap<string, Moves>) {
  const ticks = entries.flatMap(({ list, position }) => Array(ticksAt(position)).fill({ list }));
  const moves = ANNOUNCED_ACCOUNTS.flatMap((list) =>
    Object.keys(accounts.get(list) ?? {}).map((text, position) => ({ list, position, text })),
  );
  return [...entries, ...ticks, ...moves] as readonly object[];
}

/** Each list has one writer, who adds one note after the other: only one order is right. */
export class Notes {
  /** From then on, the clients of the doomed scope may be refused. */
  isDestructionBegun = false;
  // The events of the first three have the same key, and so wait for each other.
  #lists: List[] = [
    ...[undefined, "acme", DOOMED].map((scope) => listOf("k", scope, undefined)),
    ...[0, 1, 2].map((at) => listOf(`r${at}`, undefined, at % 2)),
  ];
  /** By partition. */
  #records: SimMessage[][] = [[], []];
  #logs: SimLog[] = [];

  /** What is known now, for another future. */
  fork(): Notes {
    const copy = new Notes();
    copy.#lists = structuredClone(this.#lists);
    copy.#records = this.#records.map((records) => [...records]);
    return copy;
  }

  /** All that was written, apart from the doomed scope. */
  get entries(): readonly Entry[] {
    return this.#lists.filter(({ scope }) => scope !== DOOMED).flatMap(entriesOf);
  }

  /** Where the partitions of the topic end. */
  get ends(): readonly number[] {
    return this.#records.map(({ length }) => length);
  }

  /** Gives a broker the topic with the records so far; further ones go there. */
  writeTo(broker: SimBroker): void {
    this.#logs = this.#records.map((records) => {
      const log = new SimLog();
      for (const record of records) log.append([record]);
      return log;
    });
    broker.topics.set(TOPIC, { id: TOPIC_ID, logs: this.#logs });
  }

  async produce(bank: BackedUpBank, goesOn: () => boolean): Promise<void> {
    const [caller, random] = [bank.caller(), bank.world.random.fork()];
    while (goesOn()) {
      const list = random.pick(this.#lists.filter(({ partition }) => partition !== undefined));
      const { key, partition = 0, acknowledgedMs } = list;
      const value = JSON.stringify(entryOf(list, acknowledgedMs.push(undefined) - 1));
      const record = { key, value, timestampMs: bank.world.wallMs };
      this.#records[partition]?.push(record);
      this.#logs[partition]?.append([record], random.pick(["none", "lz4"] as const));
      await caller.pause(random.nextBelow(2_000));
    }
  }

  /** Forgets what was acknowledged from a time on, since a restore may have undone it. */
  doubt(sinceMs: number): void {
    for (const { acknowledgedMs } of this.#lists) {
      for (const [at, timeMs = 0] of acknowledgedMs.entries()) {
        if (timeMs >= sinceMs) acknowledgedMs[at] = undefined;
      }
    }
  }

  /** The clients repeat what is not acknowledged, and then add notes as long as `goesOn` says. */
  async write(bank: BackedUpBank, goesOn: () => boolean): Promise<void> {
    const lists = this.#lists.filter(({ partition }) => partition === undefined);
    await Promise.all(lists.map((list) => this.#write(bank, list, goesOn)));
  }

  async #write(bank: BackedUpBank, list: List, goesOn: () => boolean): Promise<void> {
    const [caller, random] = [bank.caller(), bank.world.random.fork()];
    const { acknowledgedMs, scope } = list;
    for (let position = 0; position < acknowledgedMs.length || goesOn(); position++) {
      if (acknowledgedMs[position] !== undefined) continue;
      const isNew = position === acknowledgedMs.length;
      if (isNew) acknowledgedMs.push(undefined);
      const [entry, mode] = [entryOf(list, position), random.pick(["call", "send"])];
      const { status, body } = await ask(caller, list, `${mode}/append`, `${position}`, entry);
      if (status === KEY_DESTROYED && scope === DOOMED && this.isDestructionBegun) return;
      const text = Buffer.from(body).toString();
      if (mode === "call" ? text !== JSON.stringify(entry) : status !== 202) {
        throw new Error(`Note ${position} of ${list.name} is answered with ${status} ${text}`);
      }
      acknowledgedMs[position] = bank.world.wallMs;
      if (isNew) await caller.pause(random.nextBelow(3_000));
    }
  }

  /**
   * Reads the lists, apart from the doomed one. Throws unless each has its notes once and in their
   * order, as far as it goes, and all that were acknowledged.
   *
   * @param hasRecords whether it has to have all records, too
   */
  async read(bank: BackedUpBank, hasRecords: boolean): Promise<readonly Entry[]> {
    const found: Entry[] = [];
    for (const list of this.#lists.filter(({ scope }) => scope !== DOOMED)) {
      const { body } = await ask(bank.caller(), list, "call/read", `${bank.world.wallMs}`);
      const texts = decodeValue(body) as string[];
      const entries = entriesOf(list).slice(0, texts.length);
      if (`${texts}` !== `${entries.map(({ text }) => text)}`) {
        throw new Error(`The list ${list.name} has a gap, a repeat or another order: ${texts}`);
      }
      const needsAll = hasRecords && list.partition !== undefined;
      const last = list.acknowledgedMs.findLastIndex((timeMs) => needsAll || timeMs !== undefined);
      if (last >= texts.length) throw new Error(`Note ${last} of ${list.name} is lost`);
      found.push(...entries);
    }
    return found;
  }

  /**
   * Throws if a client still gets the state of the doomed list, or the result of its first call.
   */
  async checkDestroyed(bank: BackedUpBank): Promise<void> {
    const list = this.#lists.find(({ scope }) => scope === DOOMED) as List;
    const answers = [
      await ask(bank.caller(), list, "call/read", "last"),
      await ask(bank.caller(), list, "call/append", "0", entryOf(list, 0)),
    ];
    for (const { status, body } of answers) {
      if (status === KEY_DESTROYED) continue;
      throw new Error(`A destroyed scope answers with ${status} ${Buffer.from(body)}`);
    }
  }
}

function listOf(key: string, scope: string | undefined, partition: number | undefined): List {
  const name = scope === undefined ? key : `${scope}/${key}`;
  return { name, scope, key, partition, acknowledgedMs: [] };
}

function entryOf({ name }: List, position: number): Entry {
  return { list: name, position, text: `${MARK}-${position}` };
}

function entriesOf(list: List): Entry[] {
  return list.acknowledgedMs.map((_, position) => entryOf(list, position));
}

/** @param how such as `send/append` */
function ask(
  caller: SimCaller,
  { scope, key }: List,
  how: string,
  idempotencyKey: string,
  json?: object,
): Promise<HttpAnswer> {
  const [mode, handler] = how.split("/");
  const path = `/restate${scope ? `/scope/${scope}` : ""}/${mode}/Ledger/${key}/${handler}`;
  const headers = { "idempotency-key": idempotencyKey };
  return caller.request({ port: "ingress", method: "POST", path, headers, json });
}
