/**
 * Data that an earlier package has put where its own defaults said, although the user had set
 * another place. The user's setting wins now, and the node must not start empty because of that.
 */
import { join } from "node:path";
import { ClusterError } from "#base/cluster-error";
import { readDirectoryOwner } from "#cluster";
import {
  ConfigurationError,
  type ConfigurationSources,
  formerRanksOf,
  type LoadedConfiguration,
  loadConfiguration,
  type StetConfiguration,
} from "#platform/config/index";

type Place = StetConfiguration["node"];

/** The configuration with which a node opens its data. */
export interface Placed extends LoadedConfiguration {
  /** What differs from the user's settings, if the node stays in a former place. */
  readonly former?: string;
}

/** Builds that know this format let the user's settings win. */
const FIRST_WITH_PRESETS = 5;

/**
 * Loads the configuration, and keeps the node with its data until the operator has moved them.
 *
 * @throws ClusterError `DATA_DIRECTORY_MISMATCH` if two places have data, and either may be meant
 * @throws ConfigurationError as `loadConfiguration`
 */
export function loadWithFormerPlace(sources: ConfigurationSources): Placed {
  const loaded = loadConfiguration(sources);
  const wanted = loaded.configuration.node;
  const place = findFormerPlace(wanted, candidatesOf(sources));
  if (place === undefined) return loaded;
  const [settings, given] = [settingsOf(place), settingsOf(wanted)];
  const differences = Object.entries(settings)
    .filter(([key, value]) => given[key] !== value)
    .map(([key, value]) => `${key} is "${value}", not "${given[key]}"`);
  const flags = { ...sources.flags, ...settings };
  return { ...loadConfiguration({ ...sources, flags }), former: differences.join("; ") };
}

/** Where earlier packages may have put the node. */
function candidatesOf(sources: ConfigurationSources): readonly Place[] {
  return formerRanksOf(sources.environment).flatMap((formerRank) => {
    try {
      return [loadConfiguration({ ...sources, formerRank }).configuration.node];
    } catch (error) {
      // No node has started like that.
      if (error instanceof ConfigurationError) return [];
      throw error;
    }
  });
}

function findFormerPlace(wanted: Place, candidates: readonly Place[]): Place | undefined {
  const present = dataAt(wanted);
  if (present?.isRecent === true) return undefined;
  for (const place of candidates) {
    const former = dataAt(place);
    if (former === undefined || former.isRecent) continue;
    if (present === undefined) return place;
    if (present.directoryId !== former.directoryId) throw ambiguous(place, wanted);
    // The operator has copied the data; an old copy lacks what the node has done since.
    return present.generation >= former.generation ? undefined : place;
  }
  return undefined;
}

function dataAt(place: Place) {
  const owner = readDirectoryOwner(folderOf(place));
  if (owner?.clusterName !== place.clusterName) return undefined;
  return { ...owner, isRecent: (owner.createdWithFormat ?? 0) >= FIRST_WITH_PRESETS };
}

function folderOf({ baseFolder, folderName }: Place): string {
  return join(baseFolder, folderName);
}

function settingsOf({ baseFolder, nodeName, clusterName }: Place): Record<string, string> {
  return { "base-dir": baseFolder, "node-name": nodeName, "cluster-name": clusterName };
}

function ambiguous(place: Place, wanted: Place): ClusterError {
  const directory = folderOf(wanted);
  const text =
    `There is data of two nodes: in "${directory}", where the settings point, and in ` +
    `"${folderOf(place)}", where an earlier version of this package kept it in spite of them. ` +
    "Move the folder that you do not want away";
  return new ClusterError("DATA_DIRECTORY_MISMATCH", text, { details: { directory } });
}
