import { expect, test } from "vitest";
import { decodeInput, encodeInput, nameOfCommand } from "#core/model/journal/journal-codec";
import { bytes } from "#fixtures/partition-commands";

test("each input has only its own headers", () => {
  const bodies = ["a", "b"].map((name) => encodeInput([[name, "1"]], bytes("x")));

  expect(bodies.map((body) => decodeInput(body).headers)).toEqual([[["a", "1"]], [["b", "1"]]]);
});

test("a command's name may have bytes that are no UTF-8", () => {
  expect(nameOfCommand(Uint8Array.of(0x58, 1, 0x62, 2, 0x61, 0xff))).toBe("a\ufffd");
});
