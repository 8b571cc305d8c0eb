// The conformance suite of Durable Streams, on one node and on three. Needs the built server.
import { runConformanceTests } from "@durable-streams/server-conformance-tests";
import { afterAll, beforeAll, beforeEach, describe } from "vitest";
import type { NodeProcess } from "#fixtures/node-process";
import { startNodes } from "./stream-nodes.ts";

// Two tests of the suite wait for a long poll to end.
const SETTINGS = { STET_STREAMS__LONG_POLL_TIMEOUT: "1s" };

// The suite has TTLs and timeouts of a second or two, which a machine that stalls can miss.
describe.each([1, 3])("a cluster of %i", { retry: 3 }, (count) => {
  const nodes: NodeProcess[] = [];
  let asked = 0;

  beforeAll(() => startNodes(nodes, count, () => SETTINGS));
  afterAll(() => Promise.all(nodes.map((node) => node.dispose())));
  beforeEach(({ task, skip }) => {
    skip(task.suite?.name.startsWith("Fork - ") === true, "Stet has no forks");
  });

  runConformanceTests({
    /** Each request goes to the next node, so a reader seldom asks the node that was written to. */
    get baseUrl() {
      return `${nodes[asked++ % count]?.ingress}/stet.streams`;
    },
    longPollTimeoutMs: 60_000,
    // Never switch these on: one of them names an address outside this machine.
    subscriptions: false,
  });
});
