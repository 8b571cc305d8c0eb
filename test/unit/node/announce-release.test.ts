import { expect, test } from "vitest";
import { register } from "#fixtures/release-registry";
import { announceReleaseChange, type ReleaseAnnouncerParts } from "#node/announce-release";
import { applyReleaseDecision, requireRelease } from "#runtime/schema/release-changes";
import { EMPTY_SCHEMA_DOCUMENT } from "#runtime/schema/schema-document";

test("a repeated event has its first id, and another decision after a restore has its own", async () => {
  const old = register(EMPTY_SCHEMA_DOCUMENT, "old");
  const { document, id } = register(old.document, "new", { release: {} });
  const book = {
    rules: [{ name: "all", destination: "ops", onPromoted: true, onRolledBack: true }],
    destinations: [{ name: "ops", retentionMs: 1_000 }],
  };
  const ids: string[] = [];
  const parts = {
    events: { readEventRules: () => book },
    host: { request: (id: string) => ids.push(id) },
  };
  const announce = (to: "promoted" | "rolled-back", nowMs: number) => {
    const ended = applyReleaseDecision(
      document,
      requireRelease(document, id),
      { to, by: "operator" },
      nowMs,
    );
    return announceReleaseChange(
      parts as unknown as ReleaseAnnouncerParts,
      requireRelease(ended, id),
      1,
    );
  };

  await announce("rolled-back", 2_000);
  await announce("rolled-back", 2_000);
  await announce("promoted", 3_000);

  expect(ids.map((each) => ids.indexOf(each))).toEqual([0, 0, 2]);
});
