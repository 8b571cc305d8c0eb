/**
 * The condition of the loops that read whole tables. `condition-table.ts` includes it. It is a
 * notice, because replicas of two versions cannot be compared, and an upgrade waits for `healthy`.
 */
export const SCAN_CONDITIONS = {
  BACKGROUND_SCAN_STUCK: {
    component: "partition",
    severity: "notice",
    meaning: "A background scan, such as the comparison of replicas, cannot finish its round",
    action:
      "Start the nodes that are down, and run one version on all of them; if replicas differ, " +
      "keep the logs and report the bug",
    lastsMs: 15 * 60_000,
    alertAfter: "1h",
  },
} as const;
