/**
 * Compares the JSON of journal entries with what the original printed for the same bytes.
 *
 * The recording holds one invocation that uses every feature of the SDK, and one entry of every
 * other type. Retentions and handler types of callees come from the registry, as in the recording.
 */
import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import type { CallTargets } from "#api/introspection/call-targets";
import { journalEntryJson } from "#api/introspection/journal-entry-json";
import { JsonWriter } from "#api/introspection/results/json-writer";
import {
  COMMAND_TYPES,
  entryTypeName,
  isNotificationType,
  NOTIFICATION_TYPES,
  nameOfCommand,
} from "#core/model/index";

interface RecordedEntry {
  readonly id: string;
  readonly index: number;
  readonly entry_type: string;
  readonly name?: string;
  readonly raw?: string;
  readonly entry_json: string;
  readonly entry_lite_json: string;
}

const RECORDED = JSON.parse(
  readFileSync(new URL("./recorded-journal.json", import.meta.url), "utf8"),
) as readonly RecordedEntry[];
const TYPES = new Map<string, number>(
  [...Object.values(COMMAND_TYPES), ...Object.values(NOTIFICATION_TYPES)].map((type) => [
    entryTypeName(type),
    type,
  ]),
);
const DAY_MS = 86_400_000;
const RETENTION = { journalMs: DAY_MS, idempotencyMs: DAY_MS, workflowMs: DAY_MS };
const CALL_TARGETS: CallTargets = {
  All: {
    type: "service",
    handlers: {
      echo: { type: "shared", ...RETENTION },
      fail: { type: "shared", ...RETENTION },
    },
  },
  Ob: {
    type: "virtual-object",
    handlers: {
      mutate: { type: "exclusive", ...RETENTION },
      peek: { type: "shared", ...RETENTION },
    },
  },
  Wf: { type: "workflow", handlers: { run: { type: "workflow", ...RETENTION } } },
};

const writer = new JsonWriter(1_024);

function bodyOf(entry: RecordedEntry): Uint8Array {
  return Uint8Array.from(Buffer.from(entry.raw ?? "", "hex"));
}

function typeOf(entry: RecordedEntry): number {
  return TYPES.get(entry.entry_type) ?? 0;
}

function entryOf(entry: RecordedEntry) {
  return { type: typeOf(entry), body: bodyOf(entry) };
}

function jsonOf(entry: RecordedEntry, isWhole: boolean): string {
  const behind = RECORDED.find(({ id, index }) => id === entry.id && index === entry.index + 1);
  const context = { next: behind && entryOf(behind), callTargets: CALL_TARGETS, isWhole, writer };
  return Buffer.from(journalEntryJson(entryOf(entry), context) ?? []).toString();
}

describe("JSON of journal entries", () => {
  test.each(RECORDED)("is the recorded one, to the letter: $entry_type at $index", (entry) => {
    expect(jsonOf(entry, true)).toBe(entry.entry_json);
    expect(JSON.parse(jsonOf(entry, false))).toEqual(JSON.parse(entry.entry_lite_json));
  });

  test("names are those of the recording, and notifications have none", () => {
    for (const entry of RECORDED) {
      const type = typeOf(entry);
      const name = isNotificationType(type) ? undefined : nameOfCommand(bodyOf(entry));
      expect(name).toBe(entry.name);
    }
  });

  test("is absent for bytes that cannot be understood", () => {
    const context = { next: undefined, callTargets: CALL_TARGETS, isWhole: true, writer };
    const damaged = { type: COMMAND_TYPES.call, body: Uint8Array.of(0xff) };
    expect(journalEntryJson(damaged, context)).toBeUndefined();
    expect(journalEntryJson({ type: 0x7abc, body: new Uint8Array() }, context)).toBeUndefined();
  });
});
