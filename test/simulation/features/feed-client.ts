/** Reads the change feed of one cluster after the other, and holds it to `docs/change-feed.md`. */

import { parseFeedCursor } from "#connectors/change-feed/cursor";
import type { FeedPageTrailer } from "#core/api-types/change-feed";
import type { BackedUpBank } from "../nodes/backed-up-bank.ts";
import type { Moves } from "../nodes/sim-bank.ts";
import type { SimLog } from "../nodes/sim-kafka.ts";
import { DOOMED, type Entry } from "./notes.ts";

interface Change {
  readonly id: string;
  readonly number: number;
  readonly type: string;
  readonly service: string;
  readonly handler?: string;
  readonly scope?: string;
  readonly key?: string;
  readonly name?: string;
  readonly value?: object;
}

/** A cursor that the client has had. */
interface Bookmark {
  readonly cursor: string;
  readonly atMs: number;
  /** Changes that the client had then. */
  readonly count: number;
}

const PATH = "/stet/change-feed";
const OLDEST: Bookmark = { cursor: "oldest", atMs: 0, count: 0 };

export class FeedClient {
  /** Every node knows that the key of the doomed scope is destroyed. */
  isDestroyed = false;
  /** Requests with a cursor that had to be refused, and was. */
  refusalCount = 0;
  /** The client's copy, in the order of arrival. */
  #changes: Change[] = [];
  #bookmarks: Bookmark[] = [OLDEST];
  /** Some of the cursors that restores have ended. */
  #ended: string[] = [];
  #resizeCount = 0;
  /** The line of each id, also of changes that a restore has undone. */
  #lines = new Map<string, string>();

  get changeCount(): number {
    return this.#changes.length;
  }

  /** What is known now, for another future. */
  fork(): FeedClient {
    const copy = new FeedClient();
    copy.#changes = [...this.#changes];
    copy.#bookmarks = [...this.#bookmarks];
    copy.#ended = [...this.#ended];
    copy.#resizeCount = this.#resizeCount;
    copy.#lines = new Map(this.#lines);
    return copy;
  }

  /** Reads page after page while `goesOn` says so, and then up to the newest change. */
  async follow(bank: BackedUpBank, goesOn = () => false): Promise<void> {
    const [caller, random] = [bank.caller(), bank.world.random.fork()];
    for (;;) {
      const [{ cursor }, isLast] = [this.#bookmarks.at(-1) ?? OLDEST, !goesOn()];
      const { changes, end } = await this.#read(bank, cursor);
      const count = this.#changes.push(...changes);
      const atMs = bank.world.wallMs;
      if (end.cursor !== cursor) this.#bookmarks.push({ cursor: end.cursor, atMs, count });
      if (isLast && end.is_current) return;
      if (!isLast) await caller.pause(random.nextBelow(1_000));
    }
  }

  /**
   * Turns to a restored cluster that is still paused. The client goes back to its last cursor that
   * the restore has not undone, or loads its copy again if the number of partitions has changed.
   *
   * @param keptUntilMs the cluster has all that happened before
   */
  async turnTo(bank: BackedUpBank, keptUntilMs: number): Promise<void> {
    this.#checkOrder();
    const status = await bank.caller().administer<{ cursor: string }>(`GET ${PATH}`);
    const ends = numbersOf(status.cursor);
    const [, ...had] = this.#bookmarks;
    const isResized = had.some(({ cursor }) => numbersOf(cursor).length !== ends.length);
    if (isResized) this.#resizeCount++;
    const isKept = ({ cursor }: Bookmark) =>
      !isResized && numbersOf(cursor).every((number, at) => number <= (ends[at] ?? 0));
    const ended = had.filter((bookmark) => !isKept(bookmark));
    this.#ended.push(...[ended[0], ended.at(-1)].flatMap((bookmark) => bookmark?.cursor ?? []));
    await this.#checkRefusals(bank);
    const { count = 0 } = had.findLast(({ atMs }) => atMs < keptUntilMs) ?? {};
    const certain = this.#changes.slice(0, count).filter(isLasting);
    this.#bookmarks = [OLDEST, ...had.filter(isKept)];
    this.#changes.length = this.#bookmarks.at(-1)?.count ?? 0;
    await this.follow(bank);
    const ids = new Set(this.#changes.map(({ id }) => id));
    const lost = certain.find(({ id }) => !ids.has(id));
    if (lost !== undefined) throw new Error(`The restore has lost ${JSON.stringify(lost)}`);
  }

  /** Throws unless the client's copy is the state of a cluster at rest, with each change once. */
  async check(bank: BackedUpBank, entries: readonly Entry[], accounts: ReadonlyMap<string, Moves>) {
    await this.follow(bank);
    await this.#checkRefusals(bank);
    const sizes = this.#checkOrder();
    const expected = new Map([...accounts].map(([key, moves]) => [key, Object.keys(moves).length]));
    for (const { list, position } of entries) expected.set(list, position + 1);
    for (const [name, size] of expected) {
      if (sizes.get(name) === size) continue;
      throw new Error(`The feed has ${sizes.get(name)} of the ${size} changes of ${name}`);
    }
    const ends = this.#changes.filter((each) => each.handler === "append" && isLasting(each));
    if (ends.length !== entries.length) {
      throw new Error(`The feed has ${ends.length} ends of ${entries.length} calls`);
    }
  }

  /** Throws unless a new reader gets what this client has, and the topic has it too. */
  async compare(bank: BackedUpBank, topic: SimLog): Promise<void> {
    const caller = bank.caller();
    type Status = { readonly kafka: { readonly waiting: number } };
    while ((await caller.administer<Status>(`GET ${PATH}`)).kafka.waiting > 0)
      await caller.pause(500);
    const other = new FeedClient();
    other.isDestroyed = this.isDestroyed;
    await other.follow(bank);
    await this.follow(bank);
    const own = new Set(this.#changes.map(({ id }) => this.#lines.get(id)));
    const published = new Set(topic.messages.map(({ value }) => value));
    for (const line of other.#lines.values()) {
      if (!own.has(line)) throw new Error(`The client's cursors have skipped ${line}`);
      if (!published.has(line)) throw new Error(`The topic of the feed lacks ${line}`);
    }
    const extra = this.#changes.find((change) => isLasting(change) && !other.#lines.has(change.id));
    if (extra !== undefined) throw new Error(`The feed has lost ${JSON.stringify(extra)}`);
  }

  /** Each change of a key makes its value one longer. Returns the last size for each. */
  #checkOrder(): ReadonlyMap<string, number> {
    const ids = new Set<string>();
    const [sizes, numbers] = [new Map<string, number>(), new Map<string, number>()];
    for (const change of this.#changes.filter(isLasting)) {
      const { id, number, type, scope, key, value = {} } = change;
      if (ids.has(id)) throw new Error(`The feed has repeated ${this.#lines.get(id)}`);
      ids.add(id);
      if (type !== "set" || change.name === "history") continue;
      const [name, size] = [`${scope ? `${scope}/` : ""}${key}`, Object.keys(value).length];
      if (size !== (sizes.get(name) ?? 0) + 1 || number <= (numbers.get(name) ?? 0)) {
        throw new Error(
          `Change ${sizes.get(name)} of ${name} is followed by ${this.#lines.get(id)}`,
        );
      }
      sizes.set(name, size);
      numbers.set(name, number);
    }
    return sizes;
  }

  async #checkRefusals(bank: BackedUpBank): Promise<void> {
    for (const cursor of this.#ended) {
      const { status, code } = await pageAfter(bank, cursor);
      // After a resize and back, the numbers of a cursor lie before those of the oldest changes.
      if (code !== "CURSOR_FOREIGN" && !(code === "CURSOR_EXPIRED" && this.#resizeCount > 1)) {
        throw new Error(`A cursor that a restore has ended is answered with ${status}`);
      }
      this.refusalCount++;
    }
  }

  async #read(bank: BackedUpBank, cursor: string) {
    const { isDestroyed } = this;
    const { status, text } = await pageAfter(bank, cursor);
    if (status !== 200) throw new Error(`A valid cursor is refused: ${text}`);
    const lines = text.trimEnd().split("\n");
    const end = JSON.parse(lines.pop() as string) as FeedPageTrailer;
    const changes = lines.map((line) => {
      const change = JSON.parse(line) as Change;
      const before = this.#lines.get(change.id) ?? line;
      if (before !== line) throw new Error(`Two changes share an id: ${before} and ${line}`);
      this.#lines.set(change.id, line);
      if (isDestroyed && line.includes(DOOMED)) throw new Error(`A destroyed scope shows ${line}`);
      return change;
    });
    return { changes, end };
  }
}

async function pageAfter(bank: BackedUpBank, cursor: string) {
  const path = `${PATH}/changes?cursor=${cursor}`;
  const { status, headers, body } = await bank
    .caller()
    .request({ port: "admin", method: "GET", path });
  return { status, code: headers.get("stet-error"), text: Buffer.from(body).toString() };
}

/** Only to know which cursors are past a restored moment; Stet decides that by their marks. */
function numbersOf(cursor: string): readonly number[] {
  return parseFeedCursor(cursor).positions.map(({ number }) => number);
}

function isLasting({ scope }: Change): boolean {
  return scope !== DOOMED;
}
