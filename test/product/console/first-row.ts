/** What it costs to open a run of 10,000 steps. It is told, not asserted: machines differ. */
import type { Visitor } from "./visitor.ts";

const GOAL_MS = 300;
const TIMES = 5;

/**
 * Says so two frames after the first row is there: by then the strip of all steps is drawn. Waiting
 * with a locator would run Playwright's own scripts on the thread that is measured.
 */
const REPORTER = `new MutationObserver((_, observer) => {
  const row = document.querySelector(".run-steps .row + .row");
  if (!row?.textContent.includes("fetch page 0")) return;
  observer.disconnect();
  const later = requestAnimationFrame;
  later(() => later(() => setTimeout(() => console.log("drawn"))));
}).observe(document, { childList: true, subtree: true });`;

/** Median of the main thread's CPU time, from the address to the drawn steps, with cold caches. */
export async function measureFirstRow(visitor: Visitor, run: string): Promise<string> {
  const found: number[] = [];
  for (let time = 0; time < TIMES; time += 1) found.push(await measureOnce(visitor, run));
  const medianMs = found.toSorted((left, right) => left - right)[Math.floor(TIMES / 2)] ?? 0;
  return `${Math.round(medianMs)} ms of CPU to show a run of 10,000 steps (goal: ${GOAL_MS})`;
}

async function measureOnce(visitor: Visitor, run: string): Promise<number> {
  // A text of the same server: the page is opened in the same process, which counts.
  // It names no icon, and so browsers ask for one that is not there.
  const page = await visitor.open("licences.txt", "first row", 1440, 404);
  const session = await page.context().newCDPSession(page);
  await session.send("Performance.enable", { timeDomain: "threadTicks" });
  const readMs = async (): Promise<number> => {
    const { metrics } = await session.send("Performance.getMetrics");
    return 1_000 * (metrics.find(({ name }) => name === "TaskDuration")?.value ?? Number.NaN);
  };
  await page.addInitScript(REPORTER);
  const beforeMs = await readMs();
  const drawn = page.waitForEvent("console", (message) => message.text() === "drawn");
  const address = new URL(`invocations/${run}`, page.url()).href;
  await Promise.all([drawn, page.goto(address, { waitUntil: "commit" })]);
  const afterMs = await readMs();
  await page.close();
  return afterMs - beforeMs;
}
