// What a value was before an invocation, and how that is known.
import { expect, test } from "vitest";
import type { HeldValue, StateAccess } from "#api/admin/views/state-accesses";
import { type StateAccesses, stateValuesBefore } from "#api/admin/views/state-history";
import { bytes } from "#fixtures/partition-commands";

const seen = (invocation: string, isWrite: boolean, text?: string): StateAccess => {
  const value = text === undefined ? text : bytes(text);
  return { invocation, isWrite, value, name: "size", index: 1, atMs: 0 };
};
const read = (by: string, text?: string) => seen(by, false, text);
const wrote = (by: string, text?: string) => seen(by, true, text);
const cleared = (by: string): StateAccess => ({ ...wrote(by), name: undefined });
const NOW = new Map([["size", bytes("now")]]);

test.each<[string, Partial<StateAccesses>, string]>([
  [
    "its own read counts most",
    { earlier: [wrote("a", "1")], during: [read("own", "2")] },
    "read 2",
  ],
  ["it read that there was none", { during: [read("own")] }, "read none"],
  ["the last earlier one", { earlier: [wrote("a", "1"), read("b", "2")] }, "earlier 2"],
  ["all was cleared before", { earlier: [wrote("a", "1"), cleared("b")] }, "earlier none"],
  ["a later read", { later: [read("z", "3"), wrote("z", "4")] }, "later 3"],
  ["nothing has touched it", {}, "now now"],
  ["it wrote before it read", { during: [wrote("own", "5"), read("own", "5")] }, "unknown none"],
  ["a later one has cleared all", { later: [cleared("y"), read("z")] }, "unknown none"],
  ["later ones may be missing", { now: undefined, later: [read("z", "3")] }, "unknown none"],
])("%s", (_, known, expected) => {
  const sightings = { earlier: [], during: [], later: [], now: NOW, ...known };
  const show = ({ value }: HeldValue) =>
    value ? { text: Buffer.from(value).toString(), bytes: 1, is_text: true, is_whole: true } : null;

  const [found] = stateValuesBefore("own", ["size"], sightings, show);

  expect(`${found?.source} ${found?.value?.text ?? "none"}`).toBe(expected);
});
