/**
 * A life of one partition in which everything happens that can be in a log: every command, every
 * attempt event, every entry, every message between partitions. It ends with something in every
 * table. No clock and no randomness: the same build writes the same records each time.
 */

import type { TestPartition } from "#fixtures/partition";
import { changeFeed } from "./change-feed-story.ts";
import { events, lineages, pauseEvents } from "./event-story.ts";
import { fieldsOfFormat8 } from "./format-8-story.ts";
import { groups } from "./group-story.ts";
import { limits, tickets } from "./limit-story.ts";
import * as main from "./main-chapters.ts";
import { catalogue, tenants } from "./object-story.ts";
import { checkedReruns, repairs } from "./repair-story.ts";
import {
  audit,
  earlyEnds,
  largeValues,
  listedSleeps,
  releaseSides,
  retries,
  subscriptions,
  suspects,
} from "./side-chapters.ts";
import { links, streams } from "./stream-story.ts";
import { waits } from "./wait-story.ts";

/** Plays all chapters. Records are in `partition.records` afterwards. */
export async function liveStory(partition: TestPartition): Promise<void> {
  const chapters = [
    main.services,
    main.failures,
    main.objects,
    main.timers,
    main.workflows,
    main.calls,
    main.deliveries,
    main.signals,
    main.operators,
    main.restarts,
    repairs,
    checkedReruns,
    main.retention,
    limits,
    main.pages,
    main.schedules,
    groups,
    audit,
    subscriptions,
    changeFeed,
    events,
    lineages,
    pauseEvents,
    tickets,
    streams,
    links,
    main.atRandom,
    catalogue,
    tenants,
    main.imports,
    releaseSides,
    main.whatStaysOpen,
    waits,
    suspects,
    earlyEnds,
    largeValues,
    retries,
    listedSleeps,
    fieldsOfFormat8,
  ];
  for (const chapter of chapters) {
    await chapter(partition);
    partition.nowMs += 100;
  }
}
