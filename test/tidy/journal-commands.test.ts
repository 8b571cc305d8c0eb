// A new journal command is written once for all who show it. These two are named nearly everywhere
// that a command can be: one with a value, and one that addresses another invocation.
import { expect, test } from "vitest";
import { readSources } from "./source-files.ts";

const FILES_MAX = 9;
/** Name operations of clusters and clients that are called the same. */
const OTHERS = new Set([
  "src/cli/operator/commands/change-nodes.ts",
  "src/api/ingress/grpc/ingress-service.ts",
  "src/api/ingress/grpc/promises.ts",
]);

const sources = readSources("src").filter(({ path }) => !OTHERS.has(path));

test.each([
  { command: "setState", pattern: /\bsetState\b|"set-state"/ },
  { command: "sendSignal", pattern: /\bsendSignal\b|"send-signal"/ },
])(`$command is named in at most ${FILES_MAX} files`, ({ pattern }) => {
  const files = sources.filter(({ text }) => pattern.test(text)).map(({ path }) => path);

  expect(files).toContain("src/core/journal/commands.ts");
  expect(files.length, files.join("\n")).toBeLessThanOrEqual(FILES_MAX);
});
