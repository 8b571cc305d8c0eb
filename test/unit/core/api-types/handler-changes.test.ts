import { expect, test } from "vitest";
import { describeHandlerChanges } from "#core/api-types/handler-changes";

const service = (names: readonly string[], metadata = {}) => [
  { name: "S", metadata, handlers: names.map((name) => ({ name })) },
];
const many = (length: number) => service(Array.from({ length }, (_, at) => `h${at + 1}`));

test.each([
  [/: S\/a is gone, S\/c is new$/, service(["a", "b"]), service(["b", "c"])],
  [/: S\/a has other options$/, service(["a"]), service(["a"], { x: "1" })],
  [/h20 is new$/, [], many(20)],
  [/h20 is new, and 1 more$/, [], many(21)],
])("changed code is described as %s", (text, registered, served) => {
  expect(describeHandlerChanges(registered, served)).toMatch(text);
});

test("the order of metadata is no change", () => {
  expect(
    describeHandlerChanges(service(["a"], { x: 1, y: 2 }), service(["a"], { y: 2, x: 1 })),
  ).toBeUndefined();
});
