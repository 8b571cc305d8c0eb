import { BaseSequencer, type TestSpecification } from "vitest/node";

/**
 * The files of `integration/` that take over 20 seconds, in the order in which they start.
 * Those that keep several nodes at work alternate with those that mostly wait.
 */
const LONG_FILES: readonly string[] = [
  "cli/operator",
  "faults/ordinary-1",
  "admin/schedules",
  "introspection/lifecycle",
  "tls/change-over",
  "deployments/dial-in-cluster",
  "ui/console",
  "faults/ordinary-2",
  "streams/protocol-three-nodes",
  "outbox/outbox",
  "waits/standstills",
  "marks/marks",
  "faults/ordinary-3",
  "cluster/broken-link",
  "cluster/linearizability",
  "introspection/sql-index-random",
  "manual/examples",
  "tls/first-cluster",
  "cli/dev",
  "snapshots/beside-original",
  "cluster/ingestion",
  "introspection/sql-index-secret",
  "change-feed/failover",
  "faults/crash",
  "node/call-budgets",
  "testing/mistakes",
  "machine/several-nodes",
  "replay/changes",
  "cluster/nodes/operations",
  "encryption/destroyed-contents",
  "snapshots/store-troubles",
  "change-feed/one-node",
  "security/audit",
  "manual/docs",
  "deployments/dial-in",
  "admin/console",
  "security/access",
  "cluster/outbox",
  "events/webhooks",
  "snapshots/restore",
  "encryption/scope-keys",
  "streams/protocol-one-node",
].map((name) => `test/integration/${name}.test.ts`);

/** The files of `make test` and `make simulation` that take five seconds or more, longest first. */
const LONG_UNIT_FILES: readonly string[] = [
  "simulation/node-simulation",
  "unit/runtime/partition-store/determinism",
  "simulation/product-simulation",
  "simulation/feature-simulation",
  "simulation/backup-histories",
  "simulation/odd-requests",
  "simulation/subscriptions",
  "simulation/raft-simulation",
  "simulation/backup-keys",
  "simulation/disaster-simulation",
].map((name) => `test/${name}.test.ts`);

/**
 * Starts long files first, so that no part ends with one of them alone. In a fresh checkout vitest
 * knows no durations and goes by size, and the longest files are among the smallest.
 *
 * Files that need a process of their own come before all others. Later, each of them would end a
 * shared worker, and its successor would have to load and optimize all sources again.
 */
export class LongFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const long = [...LONG_FILES, ...LONG_UNIT_FILES];
    const rankOf = ({ moduleId }: TestSpecification): number => {
      const rank = long.findIndex((path) => moduleId.endsWith(path));
      return rank < 0 ? long.length : rank;
    };
    const isApart = ({ project }: TestSpecification) => Number(project.name.endsWith("-apart"));
    return (await super.sort(files)).toSorted(
      (left, right) => isApart(right) - isApart(left) || rankOf(left) - rankOf(right),
    );
  }
}
