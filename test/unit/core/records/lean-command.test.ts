import { describe, expect, test } from "vitest";
import { invocationIdFromBytes, type JournalCommand } from "#core/model/index";
import { decodeRecord, encodeRecord } from "#core/records/command-codec";
import { payloadBytesOf } from "#core/records/command-kinds";
import type { LogRecord } from "#core/state-machine/index";

const FIRST_FORMAT = 2;
const HEAD_BYTES = 7;

/** What an attempt reports when a handler has sent a message with this value. */
function recordWith(makeCommand: (value: Uint8Array) => JournalCommand, length: number): LogRecord {
  const body = Uint8Array.from({ length: HEAD_BYTES + length + 2 }, (_, i) => i * 31);
  const command = makeCommand(body.subarray(HEAD_BYTES, HEAD_BYTES + length));
  const event = { kind: "command", type: 0x401, body, requiresAck: false, command } as const;
  const invocationId = invocationIdFromBytes(new Uint8Array(24));
  return { timeMs: 5, command: { kind: "attempt-event", invocationId, token: 1, events: [event] } };
}

const encoded = (record: LogRecord, format?: number): Uint8Array =>
  encodeRecord(record, payloadBytesOf(record.command), format).slice();

describe("a value that stands in the body of its message", () => {
  test.each([
    ["an output", (value) => ({ kind: "output", result: { kind: "success", value } })],
    ["state", (value) => ({ kind: "set-state", key: "k", value })],
  ] as [string, (value: Uint8Array) => JournalCommand][])(
    "is written once: %s",
    (_what, makeCommand) => {
      for (const length of [1_000, 2_000, 200_000]) {
        const record = recordWith(makeCommand, length);
        const data = encoded(record);

        expect(data.length).toBeLessThan(length + 200 + (length < 1_024 ? length : 0));
        expect(decodeRecord(data)).toEqual(record);
      }
    },
  );

  test("is written twice as long as some node reads nothing else", () => {
    const record = recordWith((value) => ({ kind: "set-state", key: "k", value }), 200_000);
    const data = encoded(record, FIRST_FORMAT);

    expect(data.length).toBeGreaterThan(400_000);
    expect(decodeRecord(data)).toEqual(record);
  });

  test("is written beside a body that does not have it", () => {
    const value = new Uint8Array(5_000).fill(7);
    const record = recordWith(() => ({ kind: "set-state", key: "k", value }), 5_000);

    expect(decodeRecord(encoded(record))).toEqual(record);
  });
});
