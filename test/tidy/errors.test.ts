// What is refused is refused with a code of the table of errors, and every code is one that
// somebody can meet.
import { expect, test } from "vitest";
import { adviceForAttempt, ERRORS } from "#core/errors/index";
import { readSources } from "./source-files.ts";

/** Where codes are declared; being listed there is no use. */
const TABLES = /^src\/core\/errors\/|^cluster\/base\/cluster-error\.ts$|\/condition-table\.ts$/;

/** A refusal that names a status instead of a code. */
const BARE_STATUS = /(?:Error|Answer)\(\s*[45]\d\d\b/;

const sources = readSources("cluster", "src").filter(({ path }) => !TABLES.test(path));

test("every code of an error is used", () => {
  const used = new Set(sources.flatMap(({ text }) => text.match(/"[A-Z][A-Z_0-9]+"/g) ?? []));

  expect(Object.keys(ERRORS).filter((code) => !used.has(`"${code}"`))).toEqual([]);
});

test("what the admin API and the ingress refuse has a code", () => {
  const edges = sources.filter(({ path }) =>
    /^src\/(?:api\/(?:admin|ingress)|runtime\/submit)\//.test(path),
  );
  const bare = edges.filter(({ code }) => BARE_STATUS.test(code));

  expect(bare.map(({ path }) => path)).toEqual([]);
});

test("every code with which an attempt fails says what to do", () => {
  const invoker = sources.filter(({ path }) => path.startsWith("src/runtime/invoker/"));
  const used = new Set(invoker.flatMap(({ text }) => text.match(/\bRT\d{4}\b/g) ?? []));

  expect([...used].filter((code) => adviceForAttempt(code) === undefined)).toEqual([]);
});
