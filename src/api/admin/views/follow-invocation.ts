/** Tells what changes at one invocation, until it has ended. */

import type { InvocationView } from "#core/api-types/views";
import { type Step, StepReader } from "#core/journal/index";
import type { InvocationId } from "#core/model/index";
import {
  type FollowedNews,
  InvocationFollower,
  type InvocationProgress,
  type PartitionClient,
  type PartitionInspection,
} from "#runtime/partition/index";
import { invalidField } from "../admin-error.ts";
import { eventOf, SIGN_OF_LIFE } from "./event-stream.ts";
import { ask } from "./inspectors.ts";
import { columnsOf } from "./step-columns.ts";
import { keepPace, waitForNews } from "./wait-for-news.ts";

/** Where a client goes on. */
export interface FollowedFrom {
  /** Run that it followed; undefined if it has only read the journal, or nothing. */
  readonly incarnation: number | undefined;
  /** Journal entries that it knows. */
  readonly length: number;
  /** It was told of the end. */
  readonly isOver: boolean;
}

/** What following takes. */
export interface FollowServices {
  readonly partitions: PartitionClient;
  readonly inspection: PartitionInspection;
}

const ID = /^(\d{1,15})\.(\d{1,15})(\.over)?$/;
const PREVIEW_BYTES = 120;
/** Steps of one event. */
const STEPS_MAX = 5_000;
/** How often one that runs or waits in a line is looked at: some of it is in no journal. */
const LOOK_MS = 2_000;

/** @throws AdminError for the id of an event that no node can have sent */
export function followedFrom(lastEventId: string | undefined, length: number): FollowedFrom {
  if (lastEventId === undefined || lastEventId === "") {
    return { incarnation: undefined, length, isOver: false };
  }
  const [, incarnation, known, over] = ID.exec(lastEventId) ?? [];
  if (incarnation === undefined) throw invalidField("last-event-id", "no event has had it");
  return { incarnation: Number(incarnation), length: Number(known), isOver: over !== undefined };
}

/** The events; ends when the invocation has, or the client leaves. */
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

/** Prints what is heard of an invocation as events for a page. */
class PageEvents {
  readonly #id: InvocationId;
  readonly #inspection: PartitionInspection;
  readonly #from: FollowedFrom;
  readonly #follower: InvocationFollower;
  readonly #reader: StepReader;
  #epochMs: number | undefined;
  #news: Promise<FollowedNews> | undefined;
  #told = "";
  isOver = false;

  constructor(id: InvocationId, from: FollowedFrom, { partitions, inspection }: FollowServices) {
    this.#id = id;
    this.#from = from;
    this.#inspection = inspection;
    // Steps are made of the whole journal, whatever the client has of it.
    const known = { incarnation: from.incarnation, entryCount: 0, mark: undefined };
    this.#follower = new InvocationFollower(partitions, id, known);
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

  /** Undefined if it is as it was told. */
  async #look(): Promise<Uint8Array | undefined> {
    const inspection = this.#inspection;
    const partitionId = inspection.partitionOf(this.#id);
    const bytes = await ask(inspection, "console.invocation", { partitionId, id: this.#id });
    if (bytes === undefined) return undefined;
    const view = JSON.parse(Buffer.from(bytes).toString()) as InvocationView;
    // Durations in the sentence go on by themselves.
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
