// Method: the loop is a stub. No handler awaits this code, so each step is aside.
import { expect, test } from "vitest";
import { ASIDE, splitMark } from "#libraries/handlers/branch-marks";
import { Branches } from "#libraries/handlers/branches";
import { stub } from "../../stub.ts";

const SERDE = { serialize: () => new TextEncoder().encode("1"), deserialize: () => 1 };

test("a step has a mark only if a foreign await has come since the last of its name", () => {
  const loop = { strays: 0, isReplaying: false, hasFault: false, log: () => undefined };
  const branches = new Branches(stub(loop));

  const marks = [1, 1, 2].map((strays) => {
    loop.strays = strays;
    const stored = branches.watch("load", true)?.around(SERDE).serialize(1);
    return stored && splitMark(stored).mark;
  });

  expect(marks).toEqual([ASIDE, "", ASIDE]);
});
