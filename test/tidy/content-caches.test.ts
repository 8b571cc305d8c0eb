// What the admin API keeps beyond a request may hold opened contents, which have to go when their
// key is destroyed. Keep it in `DecryptedContentCaches`, or say here why it needs no place there.
import { expect, test } from "vitest";
import { readSources } from "./source-files.ts";

const ELSEWHERE: Readonly<Record<string, string>> = {
  "views/cause-trends.ts #peaks": "counts",
  "views/key-queue.ts #kept": "sequence numbers",
  "views/live-responses.ts #topics": "emptied by `onDrop`",
  "views/step-columns.ts #inputs": "goes with its request",
  "exchange.ts compressed": "goes with the answer that it compresses",
  "bulk/refusal-counts.ts #byReason": "the node's own sentences",
  "move-back.ts #checkedLengths": "counts",
  "move-back.ts #discovered": "manifests",
  "move-back.ts #results": "goes with its request",
  "replay-check.ts running": "counts",
  "router.ts #paths": "routes",
};

/** A variable of a module, or a field of a class, that starts as a map which can change. */
const MAP =
  /^(?:(?:const|let) | {2}(?:readonly )?(?=#))(#?\w+)(?!: Readonly)\b[^=\n]*= new (?:Weak)?Map\b/gm;

test("every lasting map of the admin API is dropped with a key, or holds no contents", () => {
  const found = readSources("src/api/admin").flatMap(({ path, code }) =>
    [...code.matchAll(MAP)].map(([, name]) => `${path.slice("src/api/admin/".length)} ${name}`),
  );

  expect(found.sort()).toEqual(Object.keys(ELSEWHERE).sort());
});
