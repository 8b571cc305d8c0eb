/** Tells other nodes which invocations change in the partitions that this node leads. */
import {
  bool,
  type Codec,
  decode,
  encode,
  field,
  message,
  repeated,
  string,
} from "#base/wire-codec";
import type { NodeCalls } from "#cluster";
import type { InvocationId } from "#core/model/index";
import { invocationIdCodec } from "#core/records/model-codec";
import type { ChangeReader, Changes, InvocationNotifier } from "./invocation-notifier.ts";

export const CHANGES_SERVICE = "partition.changes";

/** Asks for what has changed since the last answer; the answer comes when something has. */
export interface ChangesRequest {
  /** `session` of the last answer; empty at first. */
  readonly session: string;
}

export interface ChangesReply {
  readonly session: string;
  readonly ids: readonly InvocationId[];
  /** There is more than these: read again whatever is of interest. */
  readonly isPartial: boolean;
}

export const changesRequestCodec: Codec<ChangesRequest> = message<ChangesRequest>({
  session: field(1, string),
});
export const changesReplyCodec: Codec<ChangesReply> = message<ChangesReply>({
  session: field(1, string),
  ids: repeated(2, invocationIdCodec),
  isPartial: field(3, bool),
});

/** Ids of one answer; a page shows no more. */
const IDS_MAX = 1_000;
/** A node that has not asked for so long begins anew. */
const UNUSED_MS = 60_000;

/** What one node hears. */
interface Session {
  readonly name: string;
  readonly reader: ChangeReader;
  /** What came between two questions. */
  news: Promise<Changes | undefined> | undefined;
  unusedTimer: NodeJS.Timeout | undefined;
}

export class ChangeService {
  readonly #feed: InvocationNotifier;
  readonly #sessions = new Map<number, Session>();
  #lastNumber: number;

  /** @param startMs time: no session of an earlier process has the same name */
  constructor(feed: InvocationNotifier, startMs: number) {
    this.#feed = feed;
    this.#lastNumber = Math.floor(startMs);
  }

  register(calls: NodeCalls): void {
    calls.register(CHANGES_SERVICE, async (payload, node, call) => {
      const request = decode(changesRequestCodec, payload);
      // The caller has gone and may have missed the answer: end its session.
      call.onAbandoned(() => this.#end(node));
      return encode(changesReplyCodec, await this.#answer(node, request));
    });
  }

  async #answer(node: number, { session: name }: ChangesRequest): Promise<ChangesReply> {
    const session = this.#sessions.get(node);
    if (session === undefined || session.name !== name) return this.#begin(node);
    clearTimeout(session.unusedTimer);
    session.news ??= session.reader.next();
    const { ids, isPartial } = (await session.news) ?? { ids: [], isPartial: true };
    session.news = undefined;
    session.unusedTimer = setTimeout(() => this.#end(node, session), UNUSED_MS).unref();
    const isLong = isPartial || ids.length > IDS_MAX;
    return { session: name, ids: isLong ? [] : ids, isPartial: isLong };
  }

  /** What changed before is not known. */
  #begin(node: number): ChangesReply {
    this.#end(node);
    const name = `${++this.#lastNumber}`;
    const session: Session = {
      name,
      reader: this.#feed.subscribeToLed(),
      news: undefined,
      unusedTimer: setTimeout(() => this.#end(node, session), UNUSED_MS).unref(),
    };
    this.#sessions.set(node, session);
    return { session: name, ids: [], isPartial: true };
  }

  #end(node: number, session = this.#sessions.get(node)): void {
    if (session === undefined) return;
    clearTimeout(session.unusedTimer);
    session.reader.close();
    if (this.#sessions.get(node) === session) this.#sessions.delete(node);
  }
}
