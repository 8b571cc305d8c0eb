/** The pages of the console, and what each of them asks of the server. */
import { BUSY_KEY, type Subjects } from "./fill-node.ts";

export interface Asked {
  readonly path: string;
  /** Sent to `path`, if it is set. */
  readonly sql?: string;
  /** Milliseconds between two requests; "live" waits for the next answer. Once if absent. */
  readonly every?: number | "live";
}

export interface View {
  readonly name: string;
  /** Below `/ui/`. */
  readonly path: string;
  /** What is there when the page has its answer: a CSS selector, or a text of the page. */
  readonly answer: string | RegExp;
  readonly asks: readonly Asked[];
}

const live = (path: string): Asked => ({ path, every: "live" });
const SUMMARY = live("stet/summary");
const SERVICES: Asked = { path: "services", every: 15_000 };
const QUEUES = `WITH queue AS (
  SELECT vqueue_id AS id, min(target_service_name) AS service, min(target_service_key) AS key,
    count(*) AS waiting, min(created_at) AS oldest
  FROM sys_invocation WHERE status = 'pending' GROUP BY vqueue_id)
SELECT queue.*, blocked_on, sum(waiting) OVER () AS total
FROM queue LEFT JOIN sys_scheduler ON sys_scheduler.id = queue.id ORDER BY waiting DESC LIMIT 50`;

function list(show: string, rest: string): string {
  return `stet/invocations?show=${encodeURIComponent(show)}&${rest}`;
}

function runs(name: string, show: string, { sort = "newest", answer = ".runs .row" } = {}): View {
  const path = `invocations?show=${encodeURIComponent(show)}&sort=${sort}`;
  return { name, path, answer, asks: [live(list(show, `sort=${sort}&about=true&limit=200`))] };
}

function run(name: string, id: string, target: string, more: readonly string[] = []): View {
  const asks = [
    ...["", "/journal", "/timing", ...more].map((part) => `stet/invocations/${id}${part}`),
    list(`id:${id}`, "about=true&limit=1"),
    list(target, "about=true&limit=12"),
  ];
  const answer = "main h1";
  return { name, path: `invocations/${id}`, answer, asks: asks.map((path) => ({ path })) };
}

/** @param isResting the summary does not change, so its example is seldom read again */
export function nowView({ queued }: Subjects, isResting = false): View {
  const exampleMs = isResting ? 30_000 : 5_000;
  const asks = [
    SUMMARY,
    { path: "stet/cluster", every: 5_000 },
    { path: "stet/outlook", every: 5_000 },
    {
      path: list("failing service:Shop2 error:bank", "about=true&limit=3&wait=300ms"),
      every: 30_000,
    },
    { path: `stet/invocations/${queued}`, every: exampleMs },
    { path: `stet/invocations/${queued}/journal?limit=10`, every: exampleMs },
  ];
  return { name: "Now", path: "", answer: ".river", asks };
}

export const LIVE_VIEW: View = {
  name: "Live",
  path: "live",
  answer: ".arrivals li",
  asks: [live("stet/traffic"), live(list("", "limit=40"))],
};

export function viewsOf(subjects: Subjects): readonly View[] {
  const objects = { answer: /customer-\d+/ };
  return [
    nowView(subjects),
    LIVE_VIEW,
    runs("Runs", ""),
    runs("Runs that failed", "failed service:Shop7 error:declined"),
    runs("Runs, longest first", "", { sort: "longest" }),
    runs("search for a common word", "contains:Street"),
    { name: "Services", path: "services", answer: /Shop19/, asks: [SUMMARY, SERVICES] },
    {
      name: "Deployments",
      path: "deployments",
      answer: /Shop19/,
      asks: [SUMMARY, SERVICES, { path: "deployments", every: 15_000 }],
    },
    {
      name: "Limits",
      path: "limits",
      answer: new RegExp(BUSY_KEY),
      asks: [{ path: "query", sql: QUEUES, every: 10_000 }, { path: "stet/vqueues" }],
    },
    { name: "Objects", path: "objects/Shop1", ...objects, asks: [live("stet/objects/Shop1")] },
    {
      name: "Objects by prefix",
      path: "objects/Shop1?prefix=customer-771",
      ...objects,
      asks: [live("stet/objects/Shop1?prefix=customer-771")],
    },
    {
      name: "an object with a queue",
      path: `objects/Shop1/${BUSY_KEY}`,
      answer: "main h1",
      asks: [
        { path: `stet/objects/Shop1/${BUSY_KEY}` },
        live(list(`service:Shop1 key:${BUSY_KEY}`, "about=true&limit=10")),
      ],
    },
    {
      name: "steps of a handler",
      path: "services/Shop0?steps=create",
      answer: /charge card/,
      asks: [SUMMARY, { path: "stet/services/Shop0/handlers/create/steps" }],
    },
    run("a run", subjects.ended, "service:Shop0 handler:create"),
    run("a run of 10,000 steps", subjects.long, "service:Shop4 handler:settle"),
    run("a run that holds a key", subjects.holder, "service:Shop1 handler:create", ["/state"]),
    runs("Runs that are queued", "queued"),
    runs("search for a business field", "contains:7000042"),
    runs("search for a rare word", "contains:item-4711"),
    runs("search for a word that is nowhere", "contains:Kalamazoo", { answer: "main .empty" }),
    runs("search for two letters", "contains:zq"),
    runs("search with a wildcard", "input:item-12*price"),
    runs("search in results", "result:accepted"),
    runs("search and filters", "contains:example.com failed service:Shop7 since:6h"),
    runs("search for two words", "contains:customer contains:item-815"),
    runs("search with a minus", "service:Shop3 -input:item-1"),
  ];
}
