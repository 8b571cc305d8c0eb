/**
 * Describes which services of a paused cluster run and which are held. The CLI and the console
 * share these texts.
 */
import type { ClusterPauseView } from "#core/api-types/server";

/** The maximum number of names in one sentence. */
const NAMED_MAX = 20;

/** Joins the first `max` names, and adds the number of the rest. */
export function listNames(names: readonly string[], max = NAMED_MAX): string {
  if (names.length === 0) return "none";
  const more = names.length > max ? ` and ${names.length - max} more` : "";
  return `${names.slice(0, max).join(", ")}${more}`;
}

/**
 * Returns three lines about a paused cluster: the services that were resumed, those that are still
 * paused, and the command that ends the pause.
 */
export function describeClusterPause({ released, held }: ClusterPauseView): readonly string[] {
  return [
    `Resumed services: ${listNames(released)}`,
    `Held services: ${listNames(held)}`,
    'Events, the change feed and automatic backups wait for "stet cluster resume" without names.',
  ];
}
