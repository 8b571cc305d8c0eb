import { expect, onTestFinished, test, vi } from "vitest";
import type { MultiRaft } from "../../../../cluster/multiraft/multi-raft.ts";
import { ReplicaManager } from "../../../../cluster/placement/replica-manager.ts";

test("only the caller hears that a replica cannot go on alone", async () => {
  const unheard = vi.fn();
  const others = process.listeners("unhandledRejection");
  process.removeAllListeners("unhandledRejection").on("unhandledRejection", unheard);
  onTestFinished(() => {
    process.removeAllListeners("unhandledRejection");
    for (const listener of others) process.on("unhandledRejection", listener);
  });
  const quiet = () => undefined;
  const logger = { error: quiet, warn: quiet, info: quiet, debug: quiet, child: () => logger };
  const keeper = new ReplicaManager({
    nodeId: 1,
    multiRaft: {} as MultiRaft,
    scheduler: { after: () => ({ cancel: quiet }) },
    logger,
    hasHistory: false,
    createStateMachine: () => Promise.reject(new Error("not asked for")),
    dropStateMachine: async () => undefined,
    onChange: quiet,
  });

  await expect(keeper.recoverAlone(1)).rejects.toMatchObject({ code: "PARTITION_UNKNOWN" });
  // Rejections that are not handled are told behind this turn.
  await new Promise(setImmediate);
  expect(unheard).not.toHaveBeenCalled();
});
