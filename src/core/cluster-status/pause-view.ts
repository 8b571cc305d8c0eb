/** What a paused cluster runs and holds, in the same words for commands and pages. */
import type { PauseView } from "#core/api-types/server";

/** Names that a sentence lists. */
const NAMED_MAX = 20;

/** Some names, and how many more there are. */
export function listNames(names: readonly string[], max = NAMED_MAX): string {
  if (names.length === 0) return "none";
  const more = names.length > max ? ` and ${names.length - max} more` : "";
  return `${names.slice(0, max).join(", ")}${more}`;
}

/** A line each: what runs, what is held, and what ends the pause. */
export function describePause({ released, held }: PauseView): readonly string[] {
  return [
    `Resumed services: ${listNames(released)}`,
    `Held services: ${listNames(held)}`,
    'Events, the change feed and automatic backups wait for "stet cluster resume" without names.',
  ];
}
