/** Reads the pages of a web UI as somebody sees them, and notes what went wrong. */
import type { Browser, Page, Request, Response } from "playwright-core";

/** A page, as it is shown. */
export interface Visit {
  /** Its text, line by line; what differs from run to run is a word such as `$ID`. */
  readonly lines: readonly string[];
  /** Errors of scripts, and requests that were refused. */
  readonly problems: readonly string[];
}

/** A page is complete when its text has not changed for so long; requests may go on for ever. */
const QUIET_MS = 4_000;
/** The same for the first page, whose scripts go on loading: another one would not show. */
const FIRST_QUIET_MS = 8_000;
const LOOK_MS = 250;
/** A request that is open for so long is one that the page waits for, and not one of many. */
const SLOW_MS = 500;
const PATIENCE_MS = 60_000;
/** What pages say that wait for an answer. */
const LOADING = /^(?:Loading|Hang tight)/;
/** Until another page has begun to show. */
const TURN_MS = 45_000;
/** Of the first page, with megabytes of scripts, on a machine with other work. */
const LOAD_MS = 180_000;
/** Animations would take most of the processor time. */
const LOOK = { viewport: { width: 1_600, height: 1_200 }, reducedMotion: "reduce" } as const;
/** A transparent page has its layout and its text, and Chromium need not draw it. */
const UNDRAWN = "html { opacity: 0 } *, ::before, ::after { animation: none !important }";
const DIFFERENT: readonly (readonly [RegExp, string])[] = [
  [/\b(?:inv|dp|vq|sign|prom)_1\w+/g, "$ID"],
  [/\$ID…\w+/g, "$ID"],
  [/\b01[0-9A-HJKMNP-TV-Z]{24}\b/g, "$ID"],
  [/\d{4}-\d\d-\d\d[T ][\d:.]+Z?/g, "$TIME"],
  [/\b\d{1,2}:\d\d(?::\d\d)?(?:\.\d+)?(?: [AP]M)?\b/g, "$TIME"],
  [/(?:\b\d+(?:\.\d+)?(?:ms|[µdhms])\b ?)+/g, "$DURATION"],
  [/\bhttp:\/\/127\.0\.0\.1:\d+/g, "$ADDRESS"],
  // How often something was tried when the page was opened.
  [/\b\d+(?:st|nd|rd|th) attempt\b|\b\d+ attempts\b/g, "$COUNT"],
  // "3 x avg" compares a duration of milliseconds with others.
  [/\n(?:≈\s*)?(?:[<>≥]?[\d.]+\s*)?x\s+avg\b/g, ""],
  // Ticks of an axis of time.
  [/[\n\t]\+\$DURATION(?![^\n\t])/g, ""],
  // Places in the code of a handler, which are as deep as its timers have it.
  [/\s+at (?:async |new )?(?:[\w.$<>]+ \()?(?:file|node):\S+/g, ""],
];

/** Looks at the pages of one address, in one tab: loading them anew would take much longer. */
export class Visitor {
  readonly #page: Page;
  #problems: string[] = [];
  /** Requests without an answer, and since when. */
  readonly #open = new Map<Request, number>();

  private constructor(page: Page) {
    this.#page = page;
    page.on("request", (request) => this.#open.set(request, Date.now()));
    page.on("requestfinished", (request) => this.#open.delete(request));
    page.on("requestfailed", (request) => this.#open.delete(request));
    page.on("pageerror", ({ message }) => this.#problems.push(message));
    page.on("response", (response) => void this.#note(response));
  }

  static async open(browser: Browser, origin: string): Promise<Visitor> {
    const page = await browser.newPage(LOOK);
    page.setDefaultTimeout(LOAD_MS);
    const visitor = new Visitor(page);
    await page.goto(`${origin}/ui/`);
    await page.evaluate(`document.adoptedStyleSheets.push(new CSSStyleSheet());
      document.adoptedStyleSheets.at(-1).replaceSync(${JSON.stringify(UNDRAWN)})`);
    await visitor.#read([], FIRST_QUIET_MS);
    return visitor;
  }

  /** Follows a link, waits until the page is complete, and reads it. */
  async visit(path: string): Promise<Visit> {
    this.#problems = [];
    const before = await this.#lines();
    const target = JSON.stringify(path);
    await this.#page.evaluate(
      `history.pushState({}, "", ${target}); dispatchEvent(new PopStateEvent("popstate"))`,
    );
    const lines = await this.#read(before);
    return { lines, problems: this.#problems };
  }

  /** Saves what the page looks like, as PNG. */
  async draw(file: string): Promise<void> {
    await this.#page.screenshot({ path: file, style: "html { opacity: 1 !important }" });
  }

  /** @param before what the page said that was left */
  async #read(before: readonly string[], quietMs = QUIET_MS): Promise<readonly string[]> {
    const startMs = Date.now();
    let hasTurned = false;
    let quietSinceMs = startMs;
    let lines = before;
    while (Date.now() - startMs < PATIENCE_MS) {
      await this.#page.waitForTimeout(LOOK_MS);
      const now = await this.#lines();
      const nowMs = Date.now();
      const hasChanged = now.join() !== lines.join();
      lines = now;
      hasTurned ||= hasChanged || nowMs - startMs > TURN_MS;
      const isLoading = lines.some((line) => LOADING.test(line));
      const isWaiting = [...this.#open.values()].some((sinceMs) => nowMs - sinceMs > SLOW_MS);
      if (hasChanged || isLoading || isWaiting || !hasTurned) quietSinceMs = nowMs;
      if (nowMs - quietSinceMs > quietMs) break;
    }
    return lines;
  }

  async #lines(): Promise<readonly string[]> {
    return plain(await this.#page.evaluate<string>("document.body.innerText"));
  }

  async #note(response: Response): Promise<void> {
    if (response.status() < 400) return;
    const problems = this.#problems;
    const request = response.request();
    const text = await response.text().catch(() => "");
    const asked = [request.method(), new URL(request.url()).pathname, request.postData() ?? ""];
    problems.push(`${response.status()} ${asked.join(" ")}: ${text}`);
  }
}

function plain(text: string): readonly string[] {
  let lines = text;
  for (const [pattern, name] of DIFFERENT) lines = lines.replaceAll(pattern, () => name);
  return lines
    .split(/[\n\t]+/)
    .map((line) => line.trim())
    .filter((line) => line !== "");
}
