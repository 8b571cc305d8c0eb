// What pages and commands ask of all invocations, on invocations of every kind.
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { Introspection } from "#api/introspection/index";
import type { InvocationList, InvocationSummary, ListedInvocation } from "#core/api-types/lists";
import { type InvocationSortOrder, parseFilter } from "#core/filter-words/index";
import { idIn } from "#fixtures/partition-cluster";
import { IndexedCluster } from "./indexed-cluster.ts";

const LIMIT = 500;
const HOUR_MS = 3_600_000;

let life: IndexedCluster;
let introspection: Introspection;
let all: InvocationList;

beforeAll(async () => {
  life = await IndexedCluster.start();
  introspection = life.open(1, true);
  for (const [index, handler] of ["hold", "hold", "echo", "echo"].entries()) {
    await life.send(idIn(index % 3, `listed ${index}`), handler);
  }
  const [held, killed] = [idIn(0, "listed 0"), idIn(1, "listed 1")];
  const { host, invoker } = life.cluster.node(1);
  await Promise.all([held, killed].map((id) => invoker.whenRunning(id)));
  await host.request(killed, { kind: "kill-invocation", invocationId: killed });
  do {
    all = await list("");
  } while (all.indexing !== null);
});

afterAll(() => life.close());

async function list(
  words: string,
  {
    sort = "newest",
    after,
    limit = LIMIT,
  }: { sort?: InvocationSortOrder; after?: string; limit?: number } = {},
): Promise<InvocationList> {
  const filter = parseFilter(words);
  if (!filter.ok) throw new Error(filter.problem);
  const question = { kind: "list", terms: filter.terms, sort, after, limit } as const;
  return JSON.parse(Buffer.from(await introspection.ask(question)).toString()) as InvocationList;
}

async function summarize(removed: readonly string[] = []): Promise<InvocationSummary> {
  const answer = await introspection.ask({ kind: "summary", removed, isRenewal: true });
  return JSON.parse(Buffer.from(answer).toString()) as InvocationSummary;
}

function idsOf(found: readonly ListedInvocation[]): readonly string[] {
  return found.map(({ id }) => id).sort();
}

describe("lists of invocations", () => {
  test("show every invocation with its state", () => {
    expect(all.invocations).toHaveLength(all.total);
    expect(all.count).toBe(all.total);
    expect(all.next_page).toBeNull();
    expect(all.indexing).toBeNull();
    const stateOf = new Map(all.invocations.map(({ id, state }) => [id, state]));
    expect(stateOf.get(idIn(0, "listed 0"))).toBe("running");
    expect(stateOf.get(idIn(1, "listed 1"))).toBe("killed");
    expect(new Set(stateOf.values())).toEqual(
      new Set([
        "queued",
        "scheduled",
        "running",
        "waiting",
        "paused",
        "succeeded",
        "failed",
        "killed",
      ]),
    );
    const counted = all.over_time?.counts.reduce((sum, count) => sum + count, 0);
    expect(counted).toBe(all.total);
  });

  test.each<[string, (row: ListedInvocation) => boolean]>([
    ["succeeded,paused", ({ state }) => state === "succeeded" || state === "paused"],
    ["-succeeded", ({ state }) => state !== "succeeded"],
    ["unfinished", ({ ended_at }) => ended_at === null],
    ["handler:hold", ({ handler }) => handler === "hold"],
    ["-key:*", ({ key }) => key === null],
    ["key:*", ({ key }) => key !== null],
    ["killed handler:ho*", ({ state, handler }) => state === "killed" && handler.startsWith("ho")],
    [`id:${idIn(0, "listed 0")}`, ({ id }) => id === idIn(0, "listed 0")],
    ["error:*", ({ error }) => error !== null],
    [
      "since:1h handler:echo",
      ({ handler, created_at }) => handler === "echo" && isRecent(created_at),
    ],
    ["ended-since:1h", ({ ended_at }) => ended_at !== null && isRecent(ended_at)],
    ["-ended-until:2100-01-01", ({ ended_at }) => ended_at === null],
    ["-since:1h", ({ created_at }) => !isRecent(created_at)],
    // What still runs takes longer from question to question, so the bound is far from all of them.
    ["took:1h", ({ took_ms }) => took_ms !== null && took_ms >= HOUR_MS],
  ])("%s", async (words, isWanted) => {
    const wanted = all.invocations.filter(isWanted);

    const found = await list(words);

    expect(wanted.length).toBeGreaterThan(0);
    expect(wanted.length).toBeLessThan(all.total);
    expect(idsOf(found.invocations)).toEqual(idsOf(wanted));
    expect(found.count).toBe(wanted.length);
  });

  test.each<InvocationSortOrder>(["newest", "oldest", "changed", "longest", "tries", "journal"])(
    "pages in the order of %s have each invocation once",
    async (sort) => {
      const found: ListedInvocation[] = [];
      let after: string | undefined;
      do {
        const page = await list("ended", { sort, limit: 7, ...(after && { after }) });
        expect(page.invocations.length).toBeLessThanOrEqual(7);
        found.push(...page.invocations);
        after = page.next_page ?? undefined;
      } while (after !== undefined);

      const ended = all.invocations.filter(({ ended_at }) => ended_at !== null);
      expect(idsOf(found)).toEqual(idsOf(ended));
      if (sort === "journal") {
        // This cluster has no rule of format 6, so the sizes are unknown, and the lengths decide.
        const lengths = found.map(({ journal_length }) => journal_length);
        expect(lengths).toEqual(lengths.toSorted((left, right) => right - left));
        for (const each of found) expect(each.journal_bytes).toBe(each.journal_length ? null : 0);
      }
      if (sort === "newest" || sort === "oldest") {
        const times = found.map(({ created_at }) => created_at);
        expect(times).toEqual(sort === "oldest" ? times.toSorted() : times.toSorted().reverse());
      }
    },
  );

  test("pages of what runs longest go on while it runs", async () => {
    const found: ListedInvocation[] = [];
    let after: string | undefined;
    do {
      const page = await list("", { sort: "longest", limit: 1, ...(after && { after }) });
      found.push(...page.invocations);
      after = page.next_page ?? undefined;
      await sleep(2);
    } while (after !== undefined);
    expect(idsOf(found)).toEqual(idsOf(all.invocations));
  });

  test("the summary names those who wait, and whose deployment was removed", async () => {
    const waiting = await list("waiting");
    const [lost] = waiting.invocations.filter(({ deployment }) => deployment !== null);
    const { causes, sentence } = await summarize([lost?.deployment ?? ""]);

    const cause = causes.find(({ state }) => state === "waiting");
    expect(cause).toMatchObject({ lost_deployment: lost?.deployment, handler: lost?.handler });
    expect((await list(cause?.show ?? "")).count).toBe(cause?.count);
    expect(sentence).toMatch(/\d ha(s|ve) lost (its|their) deployment/);
    expect((await summarize()).causes.map(({ state }) => state)).not.toContain("waiting");
  });

  test("the summary counts all, and its causes lead to their invocations", async () => {
    const { counts, handlers, causes, sentence } = await summarize();

    expect(Object.values(counts).reduce((sum, count) => sum + count, 0)).toBe(all.total);
    const byHandler = handlers.flatMap((handler) => Object.values(handler.counts));
    expect(byHandler.reduce((sum, count) => sum + count, 0)).toBe(all.total);
    expect(sentence).toContain(" running");
    expect(causes.length).toBeGreaterThan(0);
    for (const { show, count, ids } of causes) {
      const found = await list(show);
      expect([show, found.count]).toEqual([show, count]);
      expect(idsOf(found.invocations)).toEqual(expect.arrayContaining([...ids]));
    }
  });
});

function isRecent(time: string): boolean {
  return Date.parse(time) > Date.now() - HOUR_MS;
}
