import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";

const STYLE = join(import.meta.dirname, "../../../src/console/style");
const TOKENS = readFileSync(join(STYLE, "tokens.css"), "utf8");
/** Of texts and of graphics, as WCAG 2.2 AA asks. */
const TEXT = 4.5;
const GRAPHICS = 3;
const BEHIND = ["paper", "sheet", "faint", "chosen"];

/** Two colours for each name: on light and on dark. */
const colours = new Map(
  [...TOKENS.matchAll(/--([a-z]+): light-dark\((#[\da-f]{6}), (#[\da-f]{6})\)/g)].map(
    ([, name = "", light = "", dark = ""]) => [name, { light, dark }],
  ),
);

describe.each(["light", "dark"] as const)("in %s", (theme) => {
  const contrastOf = (name: string, behind: string): number => {
    const [one, other] = [colours.get(name)?.[theme], colours.get(behind)?.[theme]];
    if (one === undefined || other === undefined) throw new Error(`No colour ${name} or ${behind}`);
    const [less = 0, more = 0] = [luminance(one), luminance(other)].sort((a, b) => a - b);
    return (more + 0.05) / (less + 0.05);
  };

  test.each(["ink", "soft", "link", "done", "failed", "failing", "running", "paused"])(
    "%s can be read on everything",
    (name) => {
      for (const behind of BEHIND) {
        expect(contrastOf(name, behind), `${name} on ${behind}`).toBeGreaterThanOrEqual(TEXT);
      }
    },
  );

  test("bars of waiting can be seen", () => {
    expect(contrastOf("waiting", "paper")).toBeGreaterThanOrEqual(GRAPHICS);
    expect(contrastOf("waiting", "sheet")).toBeGreaterThanOrEqual(GRAPHICS);
  });
});

/** As WCAG defines it, of `#rrggbb`. */
function luminance(colour: string): number {
  const [red = 0, green = 0, blue = 0] = [1, 3, 5].map((at) => {
    const share = Number.parseInt(colour.slice(at, at + 2), 16) / 255;
    return share <= 0.04045 ? share / 12.92 : ((share + 0.055) / 1.055) ** 2.4;
  });
  return 0.2126 * red + 0.7152 * green + 0.0722 * blue;
}
