// Every key that is accepted reaches what puts a node together, or is listed as having no effect,
// so that nobody sets one in vain without being told.
import { expect, test } from "vitest";
import { KNOWN_KEYS } from "#platform/config/schema";
import { hasNoEffect, KEYS_WITHOUT_EFFECT } from "#platform/config/without-effect";
import { readSources } from "./source-files.ts";

const FIELD = /^ {2}readonly ([a-zA-Z0-9]+)\??:/gm;
/** These take one value. */
const WITHOUT_CHOICE = ["bifrost.default-provider"];
const files = readSources("src");

test("every value of the configuration is read", () => {
  const configuration = files.find(({ path }) => path === "src/platform/config/configuration.ts");
  const readers = files.filter(({ path }) =>
    /^src\/(platform\/telemetry\/|node\/)?[^/]+$/.test(path),
  );
  const fields = [...(configuration?.code ?? "").matchAll(FIELD)].map(([, field = ""]) => field);

  const unread = new Set(fields).difference(
    new Set(readers.flatMap(({ code }) => code.match(/\b[a-zA-Z0-9]+\b/g) ?? [])),
  );

  expect([...unread]).toEqual([]);
});

test("every key becomes a value of the configuration, or is listed as without effect", () => {
  const readers = files.filter(({ path }) =>
    /^src\/platform\/config\/(configuration|listener|inherit)\.ts$/.test(path),
  );
  const names = new Set(readers.flatMap(({ text }) => text.match(/(?<=["'.]|{ )[a-z0-9-]+\b/g)));
  const isRead = (key: string) => names.has(key.slice(key.lastIndexOf(".") + 1));

  const unread = [...KNOWN_KEYS.keys()].filter((key) => !isRead(key));

  expect(unread.filter((key) => !hasNoEffect(key))).toEqual(WITHOUT_CHOICE);
  expect(KEYS_WITHOUT_EFFECT.filter((key) => !KNOWN_KEYS.has(key))).toEqual([]);
});
