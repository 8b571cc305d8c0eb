// What operators keep for everyone: two nodes on the same documents.
import { expect, test } from "vitest";
import { KNOWN_CAUSES_MAX, OperatorBoard, SAVED_VIEWS_MAX } from "#api/admin/board/board";
import { decodeJson, encodeJson } from "#base/json-bytes";
import { MemoryDocuments, SILENT_LOGGER } from "../../../integration/admin/admin-harness.ts";

const SIGNED = { by: "ada", at: "2026-01-01T00:00:00.000Z" };
const KEEP = { replaces: false };
const viewOf = (name: string, link = "sql") => ({ name, link, description: "", ...SIGNED });
const causeOf = (fingerprint: string, untilMs: number) => {
  return { fingerprint, note: "", until: new Date(untilMs).toISOString(), ...SIGNED };
};

function twoNodes(format = 4) {
  const documents = new MemoryDocuments();
  const seen = { nowMs: 0, changes: 0 };
  const open = (onChange: () => void) => {
    const clock = { nowMs: () => seen.nowMs, monotonicMs: () => 0 };
    return new OperatorBoard({
      documents,
      clock,
      logger: SILENT_LOGGER,
      format: () => format,
      onChange,
    });
  };
  return { documents, seen, one: open(() => undefined), other: open(() => seen.changes++) };
}

test("views that two nodes save at once are all there, by name", async () => {
  const { one, other } = twoNodes();

  await Promise.all([one.saveView(viewOf("b"), KEEP), other.saveView(viewOf("a"), KEEP)]);

  expect(await one.views()).toEqual([viewOf("a"), viewOf("b")]);
});

test("a view gets another link only if the caller replaces it", async () => {
  const { one, other } = twoNodes();
  await one.saveView(viewOf("a"), KEEP);
  await other.saveView(viewOf("a"), KEEP);

  const refused = other.saveView(viewOf("a", "audit"), KEEP);

  await expect(refused).rejects.toMatchObject({ code: "VIEW_EXISTS" });
  await other.saveView(viewOf("a", "audit"), { replaces: true });
  expect(await one.views()).toEqual([viewOf("a", "audit")]);
});

test("a view is deleted once", async () => {
  const { one } = twoNodes();
  await one.saveView(viewOf("a"), KEEP);

  await one.deleteView("a");

  await expect(one.deleteView("a")).rejects.toMatchObject({ code: "VIEW_NOT_FOUND" });
});

test("one view more than fit is refused, and a change of one is not", async () => {
  const { one } = twoNodes();
  const names = Array.from({ length: SAVED_VIEWS_MAX }, (_, index) => `v${index}`);
  await Promise.all(names.map((name) => one.saveView(viewOf(name), KEEP)));

  await expect(one.saveView(viewOf("more"), KEEP)).rejects.toMatchObject({ code: "BOARD_FULL" });
  await one.saveView(viewOf("v0", "audit"), { replaces: true });
});

test("a mark on another node is news for pages that wait", async () => {
  const { one, other, seen } = twoNodes();
  await other.knownCauses();

  await one.markKnown(causeOf("f", 10));

  expect([seen.changes, await other.knownCauses()]).toEqual([1, [causeOf("f", 10)]]);
  await one.unmarkKnown("f");
  await one.unmarkKnown("f");
  expect([seen.changes, await other.knownCauses()]).toEqual([2, []]);
});

test("marks expire, which makes room for others", async () => {
  const { one, seen } = twoNodes();
  const causes = Array.from({ length: KNOWN_CAUSES_MAX }, (_, index) => causeOf(`f${index}`, 10));
  await Promise.all(causes.map((cause) => one.markKnown(cause)));
  await expect(one.markKnown(causeOf("new", 20))).rejects.toMatchObject({ code: "BOARD_FULL" });

  seen.nowMs = 10;

  expect(await one.knownCauses()).toEqual([]);
  await one.markKnown(causeOf("new", 20));
  expect(await one.knownCauses()).toEqual([causeOf("new", 20)]);
});

test("nothing is written before the upgrade is finished", async () => {
  const { one, documents } = twoNodes(3);

  const refused = one.saveView(viewOf("a"), KEEP);

  await expect(refused).rejects.toMatchObject({ code: "UPGRADE_UNFINISHED" });
  expect([await one.views(), await documents.getLatest("schema/views")]).toEqual([[], undefined]);
});

test("what a newer build has added stays", async () => {
  const { one, documents } = twoNodes();
  const newer = { formatVersion: 1, folders: [], entries: [{ ...viewOf("a"), pinned: true }] };
  await documents.put("schema/views", encodeJson(newer), 0);

  await one.saveView(viewOf("b"), KEEP);

  const stored = await documents.getLatest("schema/views");
  const entries = [...newer.entries, viewOf("b")];
  expect(decodeJson(stored?.contents ?? new Uint8Array())).toEqual({ ...newer, entries });
});
