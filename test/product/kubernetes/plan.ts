import type { Build } from "./host/builds.ts";

export const SUMMARIES = {
  hosts: "each pod loses its volume as soon as the disruption budget allows",
  threads: "the same with worker.threads, and an image digest",
  scale: "the default chart grows to 3 and 5 pods, shrinks to 3, and grows again",
  restarts: "a deleted pod and a rolling restart fail no call and fire no alert",
  rollouts: "a bad setting and its rollback; rollouts while one pod is down, or all are",
  upgrade: "helm upgrade from the last release, and TLS for that cluster",
  guide: "docs/kubernetes.md as printed: TLS, a worker, lost volumes and a restore",
  compose: "the Compose file with the Dockerfile's image, in Docker",
} as const;

export type ScenarioName = keyof typeof SUMMARIES;
export const SCENARIO_NAMES = Object.keys(SUMMARIES) as readonly ScenarioName[];

/** `run.ts` hands this to `inside.ts`, as JSON. */
export interface Plan {
  readonly scenarios: readonly ScenarioName[];
  readonly build: Build;
  /** Only `upgrade` needs this build. */
  readonly previous: Build | undefined;
  readonly megabytes: number;
  readonly copySeconds: number;
}
