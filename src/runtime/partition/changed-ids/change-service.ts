/** Reports to other nodes which invocations change in the partitions that this node leads. */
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
import type {
  ChangedInvocations,
  InvocationChangeReader,
  InvocationNotifier,
} from "./invocation-notifier.ts";

export const CHANGES_SERVICE = "partition.changes";

/** Long-polls for the changes since the last reply. The reply is sent when there is a change. */
export interface ChangesRequest {
  /** `session` of the last reply; empty in the first request. */
  readonly session: string;
}

export interface ChangesReply {
  readonly session: string;
  readonly ids: readonly InvocationId[];
  /** True if the list is incomplete. The caller must then reread everything that it needs. */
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

/** Most ids in one reply. A console page shows no more than this. */
const IDS_MAX = 1_000;
/** A node's session expires if the node has not polled for this long. */
const UNUSED_MS = 60_000;

/** The subscription of one other node. */
interface Session {
  readonly name: string;
  readonly reader: InvocationChangeReader;
  /** Pending read of the changes since the previous poll. */
  pendingChanges: Promise<ChangedInvocations | undefined> | undefined;
  unusedTimer: NodeJS.Timeout | undefined;
}

/** Serves the long polls of other nodes' `ClusterInvocationChanges`, with one session per node. */
export class InvocationChangeService {
  readonly #feed: InvocationNotifier;
  readonly #sessions = new Map<number, Session>();
  #lastNumber: number;

  /** @param startMs current time; seeds session names, so they differ from an earlier process's */
  constructor(feed: InvocationNotifier, startMs: number) {
    this.#feed = feed;
    this.#lastNumber = Math.floor(startMs);
  }

  register(calls: NodeCalls): void {
    calls.register(CHANGES_SERVICE, async (payload, node, call) => {
      const request = decode(changesRequestCodec, payload);
      // The caller has gone and may have missed the reply: end its session.
      call.onAbandoned(() => this.#end(node));
      return encode(changesReplyCodec, await this.#answer(node, request));
    });
  }

  async #answer(node: number, { session: name }: ChangesRequest): Promise<ChangesReply> {
    const session = this.#sessions.get(node);
    if (session === undefined || session.name !== name) return this.#begin(node);
    clearTimeout(session.unusedTimer);
    session.pendingChanges ??= session.reader.next();
    const { ids, isPartial } = (await session.pendingChanges) ?? { ids: [], isPartial: true };
    session.pendingChanges = undefined;
    session.unusedTimer = setTimeout(() => this.#end(node, session), UNUSED_MS).unref();
    const isLong = isPartial || ids.length > IDS_MAX;
    return { session: name, ids: isLong ? [] : ids, isPartial: isLong };
  }

  /** Starts a session. Its first reply is partial, because earlier changes are unknown. */
  #begin(node: number): ChangesReply {
    this.#end(node);
    const name = `${++this.#lastNumber}`;
    const session: Session = {
      name,
      reader: this.#feed.subscribeToLed(),
      pendingChanges: undefined,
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
