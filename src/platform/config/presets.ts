/**
 * Defaults of a package, such as the image or the Helm chart. The package sets them as variables
 * that begin with `STET_PRESET_`, and every setting of the user overrides them.
 */
import type { Setting } from "./layers.ts";

export const PRESET_PREFIX = "STET_PRESET_";

/**
 * The rank that these values had in earlier packages, which set them as `STET_` variables: above
 * every setting but flags and other `STET_` variables, or above all but flags.
 */
export type FormerRank = "below-own-variables" | "below-flags";

/** A preset of the first key would take the effect from the user's setting of the second. */
const HIDES: ReadonlyMap<string, string> = new Map([["advertised-address", "advertised-host"]]);

/** Puts presets among the settings of file and environment; later settings win. */
export function withPresets(
  settings: readonly Setting[],
  {
    presets,
    flags,
    formerRank,
  }: {
    readonly presets: readonly Setting[];
    readonly flags: readonly Setting[];
    readonly formerRank: FormerRank | undefined;
  },
): Setting[] {
  if (formerRank === "below-flags") return [...settings, ...presets];
  if (formerRank === "below-own-variables") {
    const own = settings.filter(({ variable }) => variable?.startsWith("STET_"));
    return [...settings, ...presets, ...own];
  }
  const given = new Set([...settings, ...flags].map(({ key }) => key));
  return [...presets.filter(({ key }) => !given.has(HIDES.get(key) ?? "")), ...settings];
}

/** The ranks that the presets in this environment may have had; none without presets. */
export function formerRanksOf(environment: object): readonly FormerRank[] {
  const names = Object.keys(environment).filter((name) => name.startsWith(PRESET_PREFIX));
  if (names.length === 0) return [];
  // The chart and the Compose file name the node. Their variables beat envFrom and env_file, too.
  const namesNode = names.includes(`${PRESET_PREFIX}NODE_NAME`);
  return namesNode ? ["below-own-variables", "below-flags"] : ["below-own-variables"];
}
