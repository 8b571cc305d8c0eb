import { z } from "zod";
import { duration, integer, toggle } from "./leaf.ts";
import { bucketShape, destinationUrlSetting } from "./snapshots-section.ts";

const DAY_MS = 24 * 60 * 60_000;

/** The `[backup]` section: point-in-time copies of the whole cluster. */
export const backupSection = z
  .strictObject({
    destination: destinationUrlSetting()
      .optional()
      .describe(
        "Where the cluster keeps its backups: a bucket at S3, Google or Azure, or a folder " +
          "that all nodes share. If no aws- key is set here, those of worker.snapshots apply.",
      ),
    interval: duration({ min: 0 })
      .default(DAY_MS)
      .describe('Time between two backups. With 0, only "stet backup create" makes them.'),
    continuous: toggle()
      .default(false)
      .describe(
        "Also archive the log, so that you can restore any second since the oldest backup. The " +
          "cluster makes a backup whenever the archive has none to start from.",
      ),
    "archive-interval": duration({ min: 100, max: 600_000 })
      .default(2_000)
      .describe(
        "Time between two writes to the archive. If you lose all nodes, you lose about that much.",
      ),
    "keep-last": integer({ min: 1, max: 1_000 })
      .default(7)
      .describe("Number of backups to keep, however old they are."),
    "keep-for": duration({ min: 1_000 })
      .optional()
      .describe("Also keep the backups that a restore to any moment of that period needs."),
    ...bucketShape,
  })
  .prefault({});
