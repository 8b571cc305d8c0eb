/**
 * Defaults of a package, such as the image or the Helm chart. The package sets them as variables
 * that begin with `STET_PRESET_`, and every setting of the user overrides them.
 */
import type { Setting } from "./layers.ts";

export const PRESET_PREFIX = "STET_PRESET_";

/**
 * The precedence that a package's default settings (presets) had in older packages, which set them
 * as `STET_` variables: above everything except flags and other `STET_` variables, or above
 * everything except flags.
 */
export type FormerPresetPrecedence = "below-own-variables" | "below-flags";

/**
 * Maps the key of a preset to a user's key that it would override. The preset is dropped if the
 * user sets that key.
 */
const HIDES: ReadonlyMap<string, string> = new Map([["advertised-address", "advertised-host"]]);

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
 * Returns the precedences that this environment's presets may have had. Empty if it has no presets.
 */
export function formerPresetPrecedencesOf(environment: object): readonly FormerPresetPrecedence[] {
  const names = Object.keys(environment).filter((name) => name.startsWith(PRESET_PREFIX));
  if (names.length === 0) return [];
  // A preset node name indicates the Helm chart or the Compose file. Their variables also override
  // the user's from `envFrom` and `env_file`, so either precedence is possible.
  const namesNode = names.includes(`${PRESET_PREFIX}NODE_NAME`);
  return namesNode ? ["below-own-variables", "below-flags"] : ["below-own-variables"];
}
