/** Streams the changes of one invocation as server-sent events, until the invocation ends. */

import type { InvocationView } from "#core/api-types/views";
import { type Step, StepReader } from "#core/journal/index";
import type { InvocationId } from "#core/model/index";
import {
  type InvocationProgress,
  type PartitionClient,
  type PartitionInspection,
  ProgressFollower,
  type ProgressUpdate,
} from "#runtime/partition/index";
import { invalidField } from "../admin-error.ts";
import { eventOf, SIGN_OF_LIFE } from "./event-stream.ts";
import { ask } from "./inspectors.ts";
import { columnsOf } from "./step-columns.ts";
import { keepPace, waitForNews } from "./wait-for-news.ts";

/** The position from which a client resumes following an invocation. */
export interface FollowedFrom {
  /**
   * The incarnation of the invocation that the client followed. Undefined if the client has
   * received no event yet.
   */
  readonly incarnation: number | undefined;
  /** Number of journal entries that the client already has. */
  readonly length: number;
  /** The client has received the `end` event. */
  readonly isOver: boolean;
}

export interface FollowServices {
  readonly partitions: PartitionClient;
  readonly inspection: PartitionInspection;
}

const ID = /^(\d{1,15})\.(\d{1,15})(\.over)?$/;
const PREVIEW_BYTES = 120;
/** Maximum steps in one event. */
const STEPS_MAX = 5_000;
/**
 * Interval at which a running or queued invocation is polled, since some of its changes are not in
 * the journal.
 */
const LOOK_MS = 2_000;

/** @throws AdminError if `lastEventId` does not have the form that nodes send */
export function followedFrom(lastEventId: string | undefined, length: number): FollowedFrom {
  if (lastEventId === undefined || lastEventId === "") {
    return { incarnation: undefined, length, isOver: false };
  }
  const [, incarnation, known, over] = ID.exec(lastEventId) ?? [];
  if (incarnation === undefined) throw invalidField("last-event-id", "no event has had it");
  return { incarnation: Number(incarnation), length: Number(known), isOver: over !== undefined };
}

/** Yields the events of an invocation, until the invocation ends or the client disconnects. */
export async function* followInvocation(
  id: InvocationId,
  { from, client }: { readonly from: FollowedFrom; readonly client: AbortSignal },
  services: FollowServices,
): AsyncGenerator<Uint8Array> {
  const events = new PageEvents(id, from, services);
  try {
    while (!events.isOver && !client.aborted) {
      yield* events.next(client);
      if (!events.isOver) await keepPace(client);
    }
  } catch (error) {
    if (!client.aborted) throw error;
  }
}

/** Converts the updates of an invocation into events for the console. */
class PageEvents {
  readonly #id: InvocationId;
  readonly #inspection: PartitionInspection;
  readonly #from: FollowedFrom;
  readonly #follower: ProgressFollower;
  readonly #reader: StepReader;
  #epochMs: number | undefined;
  #news: Promise<ProgressUpdate> | undefined;
  #told = "";
  isOver = false;

  constructor(id: InvocationId, from: FollowedFrom, { partitions, inspection }: FollowServices) {
    this.#id = id;
    this.#from = from;
    this.#inspection = inspection;
    // Steps are built from the whole journal, so read it from the start even if the client has a
    // part.
    const known = { incarnation: from.incarnation, entryCount: 0, mark: undefined };
    this.#follower = new ProgressFollower(partitions, id, known);
    this.#reader = new StepReader(id);
  }

  async *next(client: AbortSignal): AsyncGenerator<Uint8Array> {
    this.#news ??= this.#follower.next(client);
    const heard = await waitForNews(this.#news, LOOK_MS, client);
    if (heard === undefined) {
      if (!client.aborted) yield (await this.#look()) ?? SIGN_OF_LIFE;
      return;
    }
    this.#news = undefined;
    const steps = new Map<number, Step>();
    let news = heard.value;
    while (news.kind === "progress") {
      this.#addSteps(news.progress, steps);
      if (!news.progress.hasMore || steps.size >= STEPS_MAX) break;
      news = await this.#follower.next(client);
    }
    if (news.kind === "replaced") {
      this.isOver = true;
      return yield eventOf("reload", {}, "");
    }
    if (steps.size > 0) yield this.#stepsEvent([...steps.values()]);
    if (news.kind === "gone") return yield this.#end();
    const view = await this.#look();
    if (view !== undefined) yield view;
    if (this.#follower.known.mark === "completed") yield this.#end();
  }

  /** Adds steps that are new to the client, or have changed. */
  #addSteps({ entries }: InvocationProgress, steps: Map<number, Step>): void {
    for (const entry of entries) {
      this.#epochMs ??= entry.appendedAtMs;
      const isKnown = this.#reader.length < this.#from.length;
      const step = this.#reader.add(entry);
      if (step !== undefined && !isKnown) steps.set(step.index, step);
    }
  }

  #stepsEvent(steps: readonly Step[]): Uint8Array {
    const { length } = this.#reader;
    const columns = columnsOf(steps, { epochMs: this.#epochMs ?? 0, previewBytes: PREVIEW_BYTES });
    return eventOf("steps", { length, steps: columns }, this.#eventId);
  }

  /**
   * Reads the invocation's view, and returns it as an event. Returns undefined if it is unchanged
   * since the last event.
   */
  async #look(): Promise<Uint8Array | undefined> {
    const inspection = this.#inspection;
    const partitionId = inspection.partitionOf(this.#id);
    const bytes = await ask(inspection, "console.invocation", { partitionId, id: this.#id });
    if (bytes === undefined) return undefined;
    const view = JSON.parse(Buffer.from(bytes).toString()) as InvocationView;
    // Compare without the time and the sentence, whose durations change constantly.
    const facts = JSON.stringify({ ...view, as_of: "", sentence: [] });
    if (facts === this.#told) return undefined;
    this.#told = facts;
    return eventOf("invocation", view, this.#eventId);
  }

  #end(): Uint8Array {
    this.isOver = true;
    return eventOf("end", {}, `${this.#eventId}.over`);
  }

  get #eventId(): string {
    const { incarnation = 0, entryCount } = this.#follower.known;
    return `${incarnation}.${entryCount}`;
  }
}
