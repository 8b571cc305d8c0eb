// The faults of `make crash-outbox`, on an open cluster. Needs the built server.
import { expect, test } from "vitest";
import { runOutbox } from "../../faults/crash/outbox/campaign.ts";

/** A bound for hangs, not for speed. */
const TIMEOUT_MS = 300_000;

test("committed rows take effect once and in order, though nodes and the database fail", {
  timeout: TIMEOUT_MS,
}, async () => {
  const lines: string[] = [];
  const onProgress = (line: string) => lines.push(line);

  const violations = await runOutbox({
    rows: 2_000,
    keys: 20,
    faults: 3,
    onProgress,
  });

  expect(violations, lines.join("\n")).toEqual([]);
});
