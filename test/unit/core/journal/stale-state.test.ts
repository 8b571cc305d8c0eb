import { expect, test } from "vitest";
import { findStaleState, KnownState } from "#core/journal/index";
import {
  COMMAND_TYPES,
  encodeCompletion,
  type JournalEntry,
  NOTIFICATION_TYPES,
} from "#core/model/index";
import { bytes, local } from "#fixtures/partition-commands";
import { restate } from "#fixtures/restate-protocol";

function entry(type: number, body: { finish(): Uint8Array }): JournalEntry {
  return { type, body: body.finish(), appendedAtMs: 0 };
}

const key = (name: string) => ({ key: bytes(name) });
const value = (text: string) => ({ value: { content: bytes(text) } });
const read = (name: string, text?: string) =>
  entry(
    COMMAND_TYPES.getEagerState,
    restate.GetEagerStateCommandMessage.encode({
      ...key(name),
      ...(text === undefined ? { void: {} } : value(text)),
    }),
  );
const write = (name: string, text: string) =>
  entry(
    COMMAND_TYPES.setState,
    restate.SetStateCommandMessage.encode({ ...key(name), ...value(text) }),
  );
const clear = (name: string) =>
  entry(COMMAND_TYPES.clearState, restate.ClearStateCommandMessage.encode(key(name)));
const list = (...names: readonly string[]) =>
  entry(
    COMMAND_TYPES.getEagerStateKeys,
    restate.GetEagerStateKeysCommandMessage.encode({ value: { keys: names.map(bytes) } }),
  );
const CLEAR_ALL = entry(COMMAND_TYPES.clearAllState, { finish: () => bytes("") });
const LAZY_LIST = entry(
  COMMAND_TYPES.getLazyStateKeys,
  restate.GetLazyStateKeysCommandMessage.encode({ resultCompletionId: 1 }),
);
const LISTED_A = entry(NOTIFICATION_TYPES.getLazyStateKeys, {
  finish: () =>
    encodeCompletion(NOTIFICATION_TYPES.getLazyStateKeys, 1, { kind: "state-keys", keys: ["a"] }),
});

type Case = [string, kept: JournalEntry[], now: Record<string, string>, stale: string[]];

test.each<Case>([
  ["a read of what is there", [read("a", "1")], { a: "1", b: "2" }, []],
  ["a read of what has changed", [read("a", "1")], { a: "2" }, ["a"]],
  ["a read of what is gone", [read("a", "1")], {}, ["a"]],
  ["a read of nothing, where an empty value is", [read("a")], { a: "" }, ["a"]],
  ["a read of an empty value", [read("a", "")], { a: "" }, []],
  ["a read and its write", [read("a", "1"), write("a", "2")], { a: "2" }, []],
  ["a write that was overwritten", [write("a", "2")], { a: "3" }, ["a"]],
  ["a cleared key that is back", [clear("a"), clear("b")], { a: "1" }, ["a"]],
  ["a cleared state", [read("a", "1"), CLEAR_ALL, write("b", "1")], { b: "1", c: "1" }, ["c"]],
  ["a list of the same keys", [list("a")], { a: "9" }, []],
  ["a list of other keys", [list("a", "b")], { b: "1", c: "1" }, ["a", "c"]],
  ["a list behind a read", [read("a", "1"), list("a")], { a: "2" }, ["a"]],
  ["a write before the result of a list", [LAZY_LIST, write("b", "1")], { a: "1", b: "1" }, []],
  ["a lazy list whose result comes later", [LAZY_LIST], { a: "1", b: "1" }, ["b"]],
])("%s", (_name, kept, now, stale) => {
  const entries = [...kept, read("later", "1"), LISTED_A];
  const state = new Map(Object.entries(now).map(([name, text]) => [name, bytes(text)]));

  const found = findStaleState({ id: local("old"), entries }, kept.length - 1, () => state);

  expect(found.map(({ name }) => name)).toEqual(stale);
  const inPieces = new KnownState(local("old"), kept.length - 1);
  for (const each of entries) inPieces.add([each]);
  expect(inPieces.findStale(() => state)).toEqual(found);
});
