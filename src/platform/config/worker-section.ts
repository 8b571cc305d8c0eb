import { z } from "zod";
import { invokerSection } from "./invoker-section.ts";
import { byteSize, duration, integer, integerOrAuto } from "./leaf.ts";
import { snapshotsSection } from "./snapshots-section.ts";

/** `[worker]`: partition processors and the invoker. */
export const workerSection = z
  .strictObject({
    threads: integerOrAuto({ min: 0, max: 64 })
      .default(0)
      .describe(
        "Number of cores that the server uses. Above 1, it runs a node for each core, behind " +
          "one ingress port; their node ports follow the configured one. You can change the " +
          "number at every start. With auto, it follows the cores and the memory of the machine " +
          "or container. 0 means 1.",
      ),
    "cleanup-interval": duration({ min: 1 })
      .default(3_600_000)
      .describe(
        "How often a partition deletes results and journals after their retention. They may " +
          "stay this much longer.",
      ),
    "background-scan-rate": byteSize({ min: 16 * 1024 })
      .default(256 * 1024)
      .describe(
        "Bytes a second that a node reads for its background scans together, such as the " +
          "comparison of replicas. A row counts up to 512 bytes more than its size. A larger " +
          "store makes the scans take longer, and does not make the node busier.",
      ),
    "num-timers-in-memory-limit": integer({ min: 1 })
      .default(100_000)
      .describe("Timers of a partition that are kept in memory."),
    "max-command-batch-size": integer({ min: 1 })
      .default(1_024)
      .describe("Records that are applied in one batch."),
    "max-command-batch-bytes": byteSize({ min: 1 })
      .default(4_194_304)
      .describe("Bytes of records that are applied in one batch."),
    "self-proposal-queue-memory-limit": byteSize()
      .default(67_108_864)
      .describe("Records of a leader that wait to be committed."),
    "rule-book-poll-interval": duration({ min: 1 })
      .default(30_000)
      .describe("How often rules for concurrency are read again."),
    invoker: invokerSection,
    snapshots: snapshotsSection,
  })
  .prefault({});
