import { expect, test } from "vitest";
import { VersionedDocument } from "#platform/documents/versioned-document";
import { MemoryDocuments, SILENT_LOGGER } from "../../../integration/admin/admin-harness.ts";

/** A list of words, at most twenty bytes of JSON. */
async function open() {
  const store = new MemoryDocuments();
  const seen: string[] = [];
  let writes = 0;
  const document = new VersionedDocument<readonly string[]>({
    store: {
      getLatest: (name) => store.getLatest(name),
      watch: (name, callback) => store.watch(name, callback),
      put: (name, contents, version) => {
        writes += 1;
        return store.put(name, contents, version);
      },
    },
    logger: SILENT_LOGGER,
    format: {
      name: "schema/views",
      empty: [],
      bytesMax: 20,
      encode: (words) => Buffer.from(JSON.stringify(words)),
      decode: (contents) => JSON.parse(Buffer.from(contents).toString()),
    },
    onChange: (words, version) => seen.push(`${version}:${words.join()}`),
  });
  await document.open();
  const add = (word: string): Promise<string> =>
    document.change((words) => {
      if (words.includes(word)) throw new Error(`${word} is there`);
      return { content: [...words, word], result: `${word} after ${words.join()}` };
    });
  return { add, document, seen, store, writes: () => writes };
}

test("changes that wait go into one write, in order, each with its own outcome", async () => {
  const { add, seen, writes } = await open();

  const outcomes = await Promise.allSettled([add("a"), add("b"), add("b"), add("c")]);

  expect(outcomes.map((outcome) => (outcome.status === "fulfilled" ? outcome.value : "refused")))
    // The first one was being written when the others came.
    .toEqual(["a after ", "b after a", "refused", "c after a,b"]);
  expect(seen).toEqual(["0:", "1:a", "2:a,b,c"]);
  expect(writes()).toBe(2);
});

test("one change that is too large does not keep others from being written", async () => {
  const { add, seen } = await open();

  const outcomes = await Promise.allSettled([add("a"), add("b"), add("x".repeat(30)), add("c")]);

  expect(outcomes.map(({ status }) => status)).toEqual([
    "fulfilled",
    "fulfilled",
    "rejected",
    "fulfilled",
  ]);
  expect(seen.at(-1)).toMatch(/:a,b,c$/);
});

test("what another node wrote in between is kept", async () => {
  const { add, store, seen } = await open();
  await add("a");
  store.beforePut = async () => {
    await store.put("schema/views", Buffer.from('["a","other"]'), 1);
  };

  expect(await add("b")).toBe("b after a,other");
  expect(seen).toEqual(["0:", "1:a", "2:a,other", "3:a,other,b"]);
});

test("a store that fails fails the changes that wait for it, and no later ones", async () => {
  const { add, store } = await open();
  store.beforePut = () => Promise.reject(new Error("no leader"));

  await expect(add("a")).rejects.toThrow("no leader");
  expect(await add("b")).toBe("b after ");
});
