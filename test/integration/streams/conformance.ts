import { runConformanceTests } from "@durable-streams/server-conformance-tests";
import { beforeAll, beforeEach, describe, expect } from "vitest";
import type { NodeProcess } from "#fixtures/node-process";

/** Two tests of the suite wait for a long poll to end. */
export const SUITE_SETTINGS = { STET_STREAMS__LONG_POLL_TIMEOUT: "1s" };

/** Declares the tests of the conformance suite of Durable Streams, but for forks. */
export function describeConformance(nodes: readonly NodeProcess[]): void {
  describe("the conformance suite", () => {
    // Only these may try again: a machine that stalls can miss their TTLs of a second or two.
    // biome-ignore lint/correctness/noEmptyPattern: Vitest requires a pattern here.
    beforeAll(({}, { tasks }) => {
      const timed = tasks.find(({ name }) => name === "TTL Expiration Behavior");
      const tests = timed?.type === "suite" ? timed.tasks : [];
      expect(tests).not.toEqual([]);
      for (const test of tests) test.retry = 3;
      for (const { name, meta } of tasks) {
        if (name === "Reserved subscription APIs")
          meta.skipReason = "Stet's streams have no subscriptions";
      }
    });
    let [asked, step] = [0, 1];
    beforeEach(({ task, skip }) => {
      skip(task.suite?.name.startsWith("Fork - ") === true, "Stet's streams have no forks");
      // This test compares two URLs.
      step = task.name === "should create a stream" ? 0 : 1;
    });
    runConformanceTests({
      /** Each request goes to the next node, so a reader seldom asks where the writer has. */
      get baseUrl() {
        asked += step;
        return `${nodes[asked % nodes.length]?.ingress}/stet.streams`;
      },
      longPollTimeoutMs: 60_000,
      // Never switch these on: one of them names an address outside this machine.
      subscriptions: false,
    });
  });
}
