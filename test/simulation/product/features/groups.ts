/** Debounce, batches and singletons. `group-probes.ts` has their probes. */
import type { Feature } from "../feature.ts";
import { type GroupMode, type Job, MODEL, RESERVED_CREDITS } from "../job.ts";
import { BATCH_PROBES, DEBOUNCE_PROBES, JOIN_PROBES, REPLACE_PROBES } from "./group-probes.ts";

export const GROUP_FEATURES: readonly Feature[] = [
  { ...groupOf("debounce", { "stet.debounce": "quiet=300ms, max-wait=1s" }), ...DEBOUNCE_PROBES },
  { ...groupOf("batch", { "stet.batch": "max=4, max-wait=300ms" }), ...BATCH_PROBES },
  { ...groupOf("join", { "stet.singleton": "join" }), ...JOIN_PROBES },
  groupOf("refuse", { "stet.singleton": "refuse" }),
  { ...groupOf("replace", { "stet.singleton": "replace" }), ...REPLACE_PROBES },
  groupOf("next", { "stet.singleton": "next" }),
];

function groupOf(mode: GroupMode, metadata: Readonly<Record<string, string>>): Feature {
  // The ledger notes permits, children and links for a call, and a batch is none of its calls.
  const excludes = mode === "batch" ? ["permits", "children", "links"] : [];
  return {
    name: mode,
    shape: {
      ...{ oneIn: 6, choice: "group", excludes },
      apply(job) {
        job.group = mode;
        // A group over several keys can deadlock, which Stet only reports: see `stalls.test.ts`.
        const name = job.key === undefined && { "stet.group": "{header.x-tenant}" };
        job.metadata.set(mode, { ...metadata, ...name });
        if (mode === "batch") readFromList(job);
      },
    },
  };
}

function readFromList(job: Job): void {
  job.sleepMs = Math.min(job.sleepMs, 400);
  if (job.limit !== MODEL) return;
  job.metadata.set("model", {
    "stet.limit": "model/{header.x-tenant}",
    "stet.cost": `credits=${RESERVED_CREDITS}, tokens={$[0].tokens}, words={$[0].words}`,
  });
}
