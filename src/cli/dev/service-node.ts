/** The Node that a service runs with: that of the machine, unless it is too old or missing. */
import { execFileSync } from "node:child_process";
import { delimiter, dirname } from "node:path";

type Environment = Readonly<Record<string, string | undefined>>;

/** The first that runs TypeScript, and has all that the SDK uses. */
const NODE_MIN = [22, 18] as const;

/** What to start a service with, and why it is not the Node of the machine. */
export interface ServiceNode {
  readonly environment: Environment;
  readonly notice: string | undefined;
}

/** Programs that run with the Node of the machine. */
const RUN_WITH_NODE = /^(node|npm|npx|pnpm|yarn|tsx|ts-node|nodemon)$/;

/**
 * @param program that starts the service
 * @param own path of the Node that runs this process
 */
export function chooseNode(program: string, environment: Environment, own: string): ServiceNode {
  if (!RUN_WITH_NODE.test(program)) return { environment, notice: undefined };
  const found = findVersion(environment);
  const [major = 0, minor = 0] = (found ?? "").slice(1).split(".").map(Number);
  const isNew = major > NODE_MIN[0] || (major === NODE_MIN[0] && minor >= NODE_MIN[1]);
  if (isNew) return { environment, notice: undefined };
  const path = [dirname(own), environment["PATH"]].filter(Boolean).join(delimiter);
  const why = found === undefined ? "There is no Node here" : `Node ${found} is too old here`;
  return {
    environment: { ...environment, PATH: path },
    notice: `${why}: the service runs with that of Stet, ${process.version}`,
  };
}

function findVersion(environment: Environment): string | undefined {
  try {
    const options = { env: environment, encoding: "utf8", stdio: ["ignore", "pipe", "ignore"] };
    return execFileSync("node", ["--version"], options as { encoding: "utf8" }).trim();
  } catch {
    return undefined;
  }
}
