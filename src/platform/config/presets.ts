/**
 * Defaults of a package, such as the image or the Helm chart. The package sets them as variables
 * that begin with `STET_PRESET_`, and every setting of the user overrides them.
 */
import type { Setting } from "./layers.ts";

export const PRESET_PREFIX = "STET_PRESET_";

/**
 * The precedence that the default settings (presets) of an older image or Helm chart had. Both
 * values override the file. `below-own-variables` yields to flags and the user's `STET_` variables,
 * and `below-flags` only to flags.
 */
export type FormerPresetPrecedence = "below-own-variables" | "below-flags";

/**
 * Maps the key of a package's default (preset) to a different key that it would override. If the
 * user sets that other key, the preset is dropped.
 */
const HIDES: ReadonlyMap<string, string> = new Map([["advertised-address", "advertised-host"]]);

/**
 * Lets only the Helm chart's first pod create a cluster. Neither the chart nor its user can say
 * that, since all pods share their settings, also those that `kubectl scale` adds.
 */
export function settingsOfPod({
  POD_VOLUME_CLAIM: claim,
}: Readonly<Record<string, string | undefined>>): Setting[] {
  if (!claim || claim.endsWith("-0")) return [];
  return [{ key: "auto-provision", value: false, origin: "the chart", mayBeForeign: false }];
}

/** Merges presets into the settings of the file and the environment. Later settings win. */
export function withPresets(
  settings: readonly Setting[],
  {
    presets,
    flags,
    formerRank,
  }: {
    readonly presets: readonly Setting[];
    readonly flags: readonly Setting[];
    readonly formerRank: FormerPresetPrecedence | undefined;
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

/**
 * Returns the precedences that the package's default settings (presets) may have had in older
 * packages. Empty if the environment has no presets.
 */
export function formerPresetPrecedencesOf(environment: object): readonly FormerPresetPrecedence[] {
  const names = Object.keys(environment).filter((name) => name.startsWith(PRESET_PREFIX));
  if (names.length === 0) return [];
  // Only the Helm chart and the Compose file preset a node name. Their older versions overrode even
  // `STET_` variables that the user set in `envFrom` or `env_file`, so try both precedences.
  const namesNode = names.includes(`${PRESET_PREFIX}NODE_NAME`);
  return namesNode ? ["below-own-variables", "below-flags"] : ["below-own-variables"];
}
