/**
 * Finds the name of a node that has no `node-name`. A container gets another host name whenever it
 * is made anew, so the data in `base-dir` decides. Only the names of files count here: the node
 * checks their contents when it opens its data directory.
 */
import { once } from "node:events";
import { existsSync, readdirSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { unescape as decodePercents } from "node:querystring";
import { ClusterError } from "#base/cluster-error";
import { encodeFolderName, type StetConfiguration } from "#platform/config/index";
import { PORTS } from "#platform/listener/ports";

/** A data directory has a log once its node belongs to a cluster. */
export const LOG = "log-store";
const MARKER = ".cluster-marker";
/** File systems keep these folders at the top of a volume, and often let nobody read them. */
const OF_FILE_SYSTEM = /^([.$#@]|lost\+found$|System Volume Information$)/;

/**
 * Returns the host name if it has a member's data, or if no node has left anything in `baseFolder`.
 * Otherwise returns the name of the only node that has.
 * @throws ClusterError `DATA_DIRECTORY_MISMATCH` if there are several, or a folder is unreadable
 */
export function findOwnName(baseFolder: string, hostName: string): string {
  if (existsSync(join(baseFolder, encodeFolderName(hostName), LOG))) return hostName;
  const entries = list(baseFolder, ["ENOENT", "ENOTDIR"]);
  const owners = entries.flatMap((entry) => ownerOf(baseFolder, entry, entries) ?? []);
  const folders = [...new Set(owners)].sort();
  const names = folders.map((folder) => decodePercents(folder));
  const [name] = names;
  if (name === undefined) return hostName;
  if (names.length > 1) {
    throw unknownName(baseFolder, `has data of several nodes: "${names.join('", "')}"`);
  }
  if (encodeFolderName(name) === folders[0]) return name;
  throw unknownName(baseFolder, `has data in "${folders[0]}", which needs its former name back`);
}

/**
 * Refuses data whose node still answers on its socket, before this process uses its certificate.
 * Without a socket, the directory's lock refuses later.
 */
export async function refuseRunningOwner(node: StetConfiguration["node"]): Promise<void> {
  const socket = connect(join(node.baseFolder, node.folderName, PORTS.node.socketName));
  const isRunning = await once(socket, "connect").then(Boolean, () => false);
  socket.destroy();
  if (!isRunning) return;
  throw unknownName(node.baseFolder, `has only the data of "${node.nodeName}", which is running`);
}

/** Returns the folder name of an entry's node, or of the first node of that node's machine. */
function ownerOf(base: string, entry: string, entries: readonly string[]): string | undefined {
  if (OF_FILE_SYSTEM.test(entry)) return undefined;
  const files = list(join(base, entry), ["ENOTDIR"]);
  if (!files.includes(MARKER) && !files.includes(LOG)) {
    return files.length === 0 ? undefined : /^(.+)\.access$/.exec(entry)?.[1];
  }
  const first = entry.replace(/\.\d+(\.[a-z]+)?$/, "");
  return entries.includes(`${first}.nodes`) ? first : entry;
}

/** @param emptyCodes the errors which prove that there is no data */
function list(folder: string, emptyCodes: readonly string[]): readonly string[] {
  try {
    return readdirSync(folder);
  } catch (error) {
    const { code = "" } = error as NodeJS.ErrnoException;
    if (emptyCodes.includes(code)) return [];
    throw unknownName(folder, `cannot be read (${code})`);
  }
}

function unknownName(directory: string, reason: string): ClusterError {
  const text =
    `This node cannot tell which data is its own: "${directory}" ${reason}. Set node-name ` +
    "(STET_NODE_NAME) to the name of the data to use, or to a new name to start empty";
  return new ClusterError("DATA_DIRECTORY_MISMATCH", text, { details: { directory } });
}
