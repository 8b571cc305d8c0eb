import type { Scenario } from "../scenario.ts";

const KEYS = 16;
/** Longer than a call waits for a leader. */
const CALL_TIMEOUT_MS = 60_000;

interface Health {
  readonly status: string;
  readonly problems: readonly { readonly code: string }[];
}

export const scenario: Scenario = {
  says: "a node that restarts while some partitions have no leader serves the others, and says so",
  isComparable: false,
  isQuick: false,
  async run(stage) {
    // Each partition is on three of the four nodes: without two of them some can be led, some not.
    const nodes = await stage.cluster(4, { DEFAULT_REPLICATION: "2", DEFAULT_NUM_PARTITIONS: "8" });
    const [first, second, third, fourth] = nodes;
    if (!first || !second || !third || !fourth) throw new Error("There are four nodes");
    await stage.register(first, await stage.handlers());
    await stage.call(first, "Handlers/echo", "warm");
    await Promise.all([third.end("SIGKILL"), fourth.end("SIGKILL")]);
    await second.end();

    const startedMs = performance.now();
    second.spawn();
    await second.whenReady();
    stage.note("until ingress and admin API answer", performance.now() - startedMs, "ms");

    const answers = await Promise.all(
      Array.from({ length: KEYS }, (_, i) =>
        stage.call(second, "Handlers/echo", "x", {
          headers: { "idempotency-key": `key-${i}` },
          timeoutMs: CALL_TIMEOUT_MS,
        }),
      ),
    );
    const statuses = answers.map(({ status }) => status);
    stage.check("calls to partitions with a leader are served", statuses.includes(200), statuses);
    stage.check(
      "the others are refused with 503",
      statuses.every((status) => status === 200 || status === 503),
      statuses,
    );
    const health = (await (await fetch(`${second.node}/health`)).json()) as Health;
    stage.check(
      "/health names the partitions without a leader",
      health.problems.some(({ code }) => code === "PARTITION_WITHOUT_LEADER"),
      health,
    );
  },
};
