// Names, comments and READMEs use the words of the field. `src/README.md` has the glossary.
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { ROOT, readSources } from "./source-files.ts";

/** Each of these has a usual term, which an engineer from another project would search for. */
const PRIVATE_WORDS = new RegExp(
  "\\b(?:place|fact|question|asked|asker|book|home|keeper|room|trouble|news|told|teller|taker|" +
    "landmark|set back|wish|wishes|patience|relief|deed|lane|floor|departure|wing|original)s?\\b",
);
const NAMES_MAX = 40;
/** A comment that begins like this is nearly always a fragment without a subject. */
const FRAGMENT = /^(?:What|Who|Whoever|Whom|Whose|Which|Where|Why|How|Of)\b/;
const FRAGMENTS_SHARE_MAX = 0.02;

const DECLARATION =
  /^(?:export )?(?:abstract |async )?(?:function\*?|class|interface|type|const|let) (\w+)/gm;
/** Matches the start of a doc comment, or of a run of line comments. */
const COMMENT = /^ *\/\*\*\s+(?:\* )?(.*)|(?<!^ *\/\/.*\n)^ *\/\/ (.*)/gm;

const sources = readSources("cluster", "src");

function wordsOf(name: string): string {
  return (name.match(/[A-Z]+(?![a-z])|[A-Z]?[a-z]+/g) ?? []).join(" ").toLowerCase();
}

test("few declared names have a private word", () => {
  const names = sources.flatMap(({ path, code }) =>
    Array.from(code.matchAll(DECLARATION), ([, name = ""]) => ({ path, name })),
  );

  const found = names.filter(({ name }) => PRIVATE_WORDS.test(wordsOf(name)));

  expect(found.length > NAMES_MAX ? found : []).toEqual([]);
});

test("few comments are fragments", () => {
  const comments = sources.flatMap(({ path, text }) =>
    Array.from(text.matchAll(COMMENT), ([, doc, line]) => ({ path, start: doc ?? line ?? "" })),
  );

  const found = comments.filter(({ start }) => FRAGMENT.test(start));

  expect(found.length > comments.length * FRAGMENTS_SHARE_MAX ? found : []).toEqual([]);
});

test("the classes and types that READMEs name exist", () => {
  const withoutComments = ({ text }: { text: string }) => text.replace(/^ *(?:\/[/*]|\*).*/gm, "");
  const tests = readSources("test").map(({ code }) => code);
  const code = [...sources.map(withoutComments), ...tests].join("\n");
  const known = new Set(code.match(/\b[A-Z]\w+/g));

  const missing = globSync("{cluster,src}/**/README.md", { cwd: ROOT }).flatMap((path) => {
    const names = readFileSync(join(ROOT, path), "utf8").matchAll(/`([A-Z][a-z]\w+)[`.(<]/g);
    return [...names].flatMap(([, name = ""]) => (known.has(name) ? [] : `${path}: ${name}`));
  });

  expect(missing).toEqual([]);
});
