/**
 * Finds a node's data after an upgrade of its package (such as the image or Helm chart). Older
 * packages stored data in their default location even if the user had configured another. The
 * user's setting takes precedence in newer packages, and the node must not start empty because of
 * that.
 */
import { join } from "node:path";
import { ClusterError } from "#base/cluster-error";
import { readDirectoryOwner } from "#cluster";
import {
  ConfigurationError,
  type ConfigurationSources,
  formerPresetPrecedencesOf,
  type LoadedConfiguration,
  loadConfiguration,
  type StetConfiguration,
} from "#platform/config/index";

type DataLocation = StetConfiguration["node"];

/** The configuration with which a node opens its data. */
export interface LocatedConfiguration extends LoadedConfiguration {
  /**
   * Describes how the settings in use differ from the user's. Set only if the node keeps its data
   * where an older image or Helm chart put it.
   */
  readonly former?: string;
}

/**
 * Since this data format version, the user's settings take precedence over the defaults of a
 * package such as the Helm chart.
 */
const FIRST_WITH_PRESETS = 5;

/**
 * Loads the configuration. If the node's data is in a former location, the node keeps using that
 * until the operator moves it.
 *
 * @throws ClusterError `DATA_DIRECTORY_MISMATCH` if two locations have data, and either may be
 *   meant
 * @throws ConfigurationError if `loadConfiguration` does
 */
export function loadWithFormerLocation(sources: ConfigurationSources): LocatedConfiguration {
  const loaded = loadConfiguration(sources);
  const wanted = loaded.configuration.node;
  const location = findFormerLocation(wanted, sources);
  if (location === undefined) return loaded;
  const [settings, given] = [settingsOf(location), settingsOf(wanted)];
  const differences = Object.entries(settings)
    .filter(([key, value]) => given[key] !== value)
    .map(([key, value]) => `${key} is "${value}", not "${given[key]}"`);
  const flags = { ...sources.flags, ...settings };
  return { ...loadConfiguration({ ...sources, flags }), former: differences.join("; ") };
}

/** Returns the locations in which earlier packages may have stored the node's data. */
function candidatesOf(sources: ConfigurationSources): readonly DataLocation[] {
  return formerPresetPrecedencesOf(sources.environment).flatMap((formerRank) => {
    try {
      return [loadConfiguration({ ...sources, formerRank }).configuration.node];
    } catch (error) {
      // Skip an invalid configuration: no node can have started with it, so it has no data.
      if (error instanceof ConfigurationError) return [];
      throw error;
    }
  });
}

function findFormerLocation(
  wanted: DataLocation,
  sources: ConfigurationSources,
): DataLocation | undefined {
  const present = dataAt(wanted);
  if (present?.isRecent === true) return undefined;
  for (const location of candidatesOf(sources)) {
    const former = dataAt(location);
    if (former === undefined || former.isRecent) continue;
    if (present === undefined) return location;
    if (present.directoryId !== former.directoryId) throw ambiguous(location, wanted);
    // The operator has copied the data. Use the copy, unless the node has run in the former
    // location since.
    return present.generation >= former.generation ? undefined : location;
  }
  return undefined;
}

function dataAt(location: DataLocation) {
  const owner = readDirectoryOwner(folderOf(location));
  if (owner?.clusterName !== location.clusterName) return undefined;
  return { ...owner, isRecent: (owner.createdWithFormat ?? 0) >= FIRST_WITH_PRESETS };
}

function folderOf({ baseFolder, folderName }: DataLocation): string {
  return join(baseFolder, folderName);
}

function settingsOf({ baseFolder, nodeName, clusterName }: DataLocation): Record<string, string> {
  return { "base-dir": baseFolder, "node-name": nodeName, "cluster-name": clusterName };
}

function ambiguous(location: DataLocation, wanted: DataLocation): ClusterError {
  const directory = folderOf(wanted);
  const text =
    `There is data of two nodes: in "${directory}", where the settings point, and in ` +
    `"${folderOf(location)}", where an earlier version of this package kept it in spite of them. ` +
    "Move the folder that you do not want away";
  return new ClusterError("DATA_DIRECTORY_MISMATCH", text, { details: { directory } });
}
