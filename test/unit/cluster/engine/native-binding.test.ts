import { expect, test } from "vitest";
import { explainMissingLibrary } from "../../../../cluster/engine/native-binding.ts";

function refusal(library: string): Error {
  const cause = new Error(`${library}: cannot open shared object file: No such file or directory`);
  return new Error("Cannot load addon 'file:///rocksdb-native.node'", { cause });
}

test("a library that the machine lacks is named, with its package", () => {
  expect(explainMissingLibrary(refusal("libatomic.so.1"))?.message).toBe(
    "The storage engine needs libatomic.so.1, which is not installed. " +
      "On Debian and Ubuntu: apt-get install libatomic1",
  );
  expect(explainMissingLibrary(refusal("libuv.so.1"))?.message).toMatch(
    /libuv\.so\.1.*Install it$/,
  );
});

test("other errors stay as they are", () => {
  expect(
    explainMissingLibrary(new Error("Cannot load addon", { cause: new Error("GLIBC_2.99") })),
  ).toBe(undefined);
});
