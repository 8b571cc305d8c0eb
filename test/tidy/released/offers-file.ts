/**
 * Offers as text. A block has subjects, separated by commas, and indented below them the items that
 * each of them has. `~l|ist` stands for `~l`, `~li`, `~lis` and `~list`.
 */
import { join } from "node:path";
import { CALLED, type Offers } from "./offers.ts";

/** What all releases together offer. */
export const RELEASED_FILE = join(import.meta.dirname, "released.txt");

const COLUMNS = 100;

export function printOffers(offers: Offers): string {
  const facts = [...offers].flatMap(([subject, items]) =>
    shorten(items).map((item) => ({ subject, item })),
  );
  const byItem = [...Map.groupBy(facts, ({ item }) => item)];
  const groups = Map.groupBy(byItem, ([, owners]) => owners.map(({ subject }) => subject).join());
  const blocks = new Map([...offers.keys()].map((subject): [string, string[]] => [subject, []]));
  for (const [subjects, members] of groups) {
    const items = members.map(([item]) => item);
    const each = subjects.split(",");
    // Items get a block of their own where that is shorter than repeating them.
    const isShared = items.join().length * (each.length - 1) > subjects.length;
    for (const key of isShared ? [subjects] : each) {
      blocks.set(key, [...(blocks.get(key) ?? []), ...items]);
    }
  }
  const filled = [...blocks].filter(([, items]) => items.length > 0);
  return filled
    .map(([key, items]) => `${fill(key.split(/(?<=,)/), "")}\n${fill(items.sort(), "  ")}\n`)
    .join("");
}

export function parseOffers(text: string): Offers {
  const offers: Offers = new Map();
  for (const [, subjects = "", items = ""] of text.matchAll(/((?:^\S.*\n)+)((?:^ .*\n)+)/gm)) {
    const all = items.trim().split(/\s+/).flatMap(lengthen);
    for (const subject of subjects.trim().split(/,\s+/)) {
      offers.set(subject, new Set([...(offers.get(subject) ?? []), ...all]));
    }
  }
  return offers;
}

function shorten(items: ReadonlySet<string>): string[] {
  const goesOn = new Set([...items].map((item) => item.slice(0, -1)));
  return [...items].flatMap((item) => {
    if (!item.startsWith(CALLED)) return [item];
    if (goesOn.has(item)) return [];
    let length = item.length;
    while (items.has(item.slice(0, length - 1))) length--;
    return [`${item.slice(0, length)}|${item.slice(length)}`];
  });
}

function lengthen(item: string): string[] {
  if (!item.startsWith(CALLED)) return [item];
  const [start = "", rest = ""] = item.split("|");
  return Array.from({ length: rest.length + 1 }, (_, length) => start + rest.slice(0, length));
}

function fill(words: readonly string[], indent: string): string {
  const lines: string[] = [];
  for (const word of words) {
    const longer = `${lines.at(-1)} ${word}`;
    if (lines.length > 0 && longer.length <= COLUMNS) lines[lines.length - 1] = longer;
    else lines.push(indent + word);
  }
  return lines.join("\n");
}
