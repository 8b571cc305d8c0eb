// `make agent-template` and `make stream-clients` compile and run the files that the page quotes.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { ROOT } from "../source-files.ts";

const QUOTED = [
  "src/cli/templates/agent/typescript/src/chat.ts",
  "src/cli/templates/agent/common/public/page.js",
  "test/compat/streams/ai-sdk/chat.ts",
  "test/compat/streams/ai-sdk/page.tsx",
];

test("the page on agents prints only code that runs", () => {
  const read = (path: string) => readFileSync(join(ROOT, path), "utf8");
  const dense = (code: string) => code.replaceAll(/,?\s+/g, "");
  const sources = dense(QUOTED.map(read).join("\n"));
  const blocks = [...read("docs/agents.md").matchAll(/```[jt]s\n(.*?)```/gs)];
  const parts = blocks.flatMap(([, code = ""]) => code.split("// …"));

  expect(parts).not.toEqual([]);
  expect(parts.filter((part) => !sources.includes(dense(part)))).toEqual([]);
});
