/** A restored cluster cannot know what became of a release later, so it waits for an operator. */
import { lastChangeOf, type Release } from "#runtime/schema/release";

export const WAITS_AFTER_RESTORE =
  "An operator, since the cluster was restored, and the release may have been rolled back after " +
  "the restored moment. Roll it back, promote it, or set its share or steps again";

/** A line for `stet cluster release`. */
export function noteOnInherited(release: Release): string {
  const { deploymentId: id, address, policy } = release;
  const { percent } = lastChangeOf(release);
  const steps = [percent, ...policy.steps.filter((each) => each > percent)];
  const choice = policy.steps.length === 0 ? `--share ${percent}%` : `--steps ${steps.join("%,")}%`;
  return (
    `The gradual release of ${address} takes ${percent}% of new calls, and waits for an ` +
    "operator: it may have been rolled back after the restored moment. Run " +
    `"stet releases roll-back ${id}", or go on with "stet releases set ${id} ${choice}".`
  );
}
