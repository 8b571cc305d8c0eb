/** Looks for pale texts, overflow and invisible focus in a page. */
import { join } from "node:path";
import { buildSync } from "esbuild";
import type { Page } from "playwright-core";

/** What `browser/find-flaws.ts` exports. */
export type Search = "findPaleTexts" | "findOverflow" | "findInvisibleFocus";

let script: string | undefined;

export async function findFlaws(page: Page, searches: readonly Search[]): Promise<string[]> {
  script ??= buildSync({
    entryPoints: [join(import.meta.dirname, "browser", "find-flaws.ts")],
    bundle: true,
    write: false,
    globalName: "flaws",
  }).outputFiles[0]?.text;
  const calls = searches.map((name) => `...flaws.${name}()`);
  return page.evaluate(`(() => { ${script}; return [${calls}]; })()`);
}

/** A page with one flaw of each kind, and beside each the nearest thing that is none. */
const PLANTED = `<body style="background: #fff; margin: 0">
  <p style="color: #777">pale</p><b style="color: #767676">dark enough</b>
  <div style="opacity: 0.4"><i>faded</i></div>
  <div style="width: 40px; border: 1px solid; white-space: nowrap">too long for its frame</div>
  <h4 style="width: 40px; border: 1px solid; white-space: nowrap; overflow: hidden">is cut off</h4>
  <hr style="width: calc(100vw + 50px); height: 1px; margin: 0; border: 0">
  <a href="#" style="outline: none">unmarked</a><button>marked</button>`;
const EXPECTED = [
  '"pale" (p) has a contrast of 4.48',
  '"faded" (i) has a contrast of 2.85',
  "html is 50 px too wide",
  '"too long for its frame" (div) sticks out of div',
  '"unmarked" (a) does not show the focus',
];

/** Proves that the searches find what they are for; resolves with what is wrong with them. */
export async function tryPlantedFlaws(page: Page): Promise<readonly string[]> {
  await page.setContent(PLANTED);
  const found = await findFlaws(page, ["findPaleTexts", "findOverflow", "findInvisibleFocus"]);
  return found.join() === EXPECTED.join() ? [] : [`planted flaws: found ${found.join("; ")}`];
}
