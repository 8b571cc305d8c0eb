import { BaseSequencer, type TestSpecification } from "vitest/node";

/**
 * The files of `integration/` that take half a minute or more, in the order in which they start.
 * Those that keep several nodes at work alternate with those that mostly wait.
 */
const LONG_FILES: readonly string[] = [
  "faults/ordinary",
  "tls/change-over",
  "cli/dev",
  "upgrade/rolling-restart",
  "cli/operator",
  "cluster/broken-link",
  "cluster/linearizability",
  "deployments/dial-in-cluster",
  "introspection/lifecycle",
  "cluster/ingestion",
  "ui/console",
  "admin/schedules",
  "faults/crash",
  "change-feed/failover",
  "snapshots/beside-original",
  "outbox/outbox",
].map((name) => `test/integration/${name}.test.ts`);

/**
 * Starts long files first, so that no part ends with one of them alone. In a fresh checkout vitest
 * knows no durations and goes by size, and the longest files are among the smallest.
 */
export class LongFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rankOf = ({ moduleId }: TestSpecification): number => {
      const rank = LONG_FILES.findIndex((path) => moduleId.endsWith(path));
      return rank < 0 ? LONG_FILES.length : rank;
    };
    return (await super.sort(files)).toSorted((left, right) => rankOf(left) - rankOf(right));
  }
}
