// Pages that people write by hand agree with the files and names that they list.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { KNOWN_METADATA_NAMES } from "#runtime/schema/metadata-warnings";
import { EXAMPLES } from "../../compat/frameworks/examples.ts";
import { ROOT } from "../source-files.ts";

const read = (path: string): string => readFileSync(join(ROOT, "docs", path), "utf8");

const pages = readdirSync(join(ROOT, "docs")).filter((name) => name.endsWith(".md"));

test("the page on metadata lists exactly the names that registration knows", () => {
  const listed = [...read("reference/metadata.md").matchAll(/^\| `(stet\.[^`]+)` \|/gm)];

  expect(listed.map(([, name]) => name).toSorted()).toEqual(KNOWN_METADATA_NAMES.toSorted());
});

test("the page on workflows prints the example that the integration tests run", () => {
  const printed = /^```ts\n(.*?)^```$/ms.exec(read("workflows.md"))?.[1];

  expect(printed).toBe(read("examples/signup.ts"));
});

test("the page on frameworks has the code, commands and versions that its target runs", () => {
  const page = read("frameworks.md");
  const packages = read("examples/frameworks/package.json").replaceAll('": "', "==");
  const pins = `${packages}${read("examples/frameworks/requirements.txt")}`.replace(/\[\w+]/g, "");
  const versions = [...page.matchAll(/`([\w@/-]+)` (\d+\.\d+\.\d+)/g)];
  const printed = /^```js\n(.*?)^```$/ms.exec(page)?.[1];

  expect(read("examples/frameworks/agent.js")).toContain(printed);
  expect(EXAMPLES.filter(({ command }) => !page.includes(`\`${command}\``))).toEqual([]);
  expect(versions.length).toBeGreaterThan(new Set(EXAMPLES.map(({ command }) => command)).size);
  for (const [, name, version] of versions) expect(pins).toContain(`${name}==${version}`);
});

test("the index of the manual links to every page", () => {
  const index = read("README.md");

  expect(pages.filter((name) => !index.includes(`](${name})`))).toEqual(["README.md"]);
});

test("each reference page has a link in its guide, or else in the index", () => {
  // A merged page stays for the links of earlier releases.
  const isMerged = (name: string) => /^# .*\n\nSee \[/.test(read(`reference/${name}`));
  const unlinked = readdirSync(join(ROOT, "docs/reference"))
    .filter((name) => !isMerged(name))
    .filter(
      (name) => !read(pages.includes(name) ? name : "README.md").includes(`](reference/${name}`),
    );

  expect(unlinked).toEqual([]);
});

test("a guide has about 1,200 words at most, and all have 50,000", () => {
  const generated = /^(admin|commands|configuration|errors|metrics|sql)\.md$/;
  const guides = pages
    .filter((name) => !generated.test(name))
    .map((name) => ({ name, words: read(name).trim().split(/\s+/).length }));

  expect(guides.filter(({ words }) => words > 1_300)).toEqual([]);
  expect(guides.reduce((sum, { words }) => sum + words, 0)).toBeLessThanOrEqual(50_000);
});

test.each([
  ["certificates", "Certificates of tools"],
  ["connect", ""],
  ["deploying", "Scale handlers"],
  ["differences", "Settings"],
  ["flow-control", "Limit one step"],
  ["installing", "The library"],
  ["long-loops", ""],
  ["performance", "Failover"],
  ["security", "Lost disks and keys"],
  ["sizing", ""],
  ["streams", "Publish a port"],
  ["tokens", ""],
])("%s.md keeps what released versions refer to: %s", (page, heading) => {
  expect(read(`${page}.md`)).toContain(`# ${heading}`);
});
