/** Selects the Node.js for a service: the machine's own, unless that is too old or missing. */
import { execFileSync } from "node:child_process";
import { delimiter, dirname } from "node:path";

type Environment = Readonly<Record<string, string | undefined>>;

/** The oldest version that runs TypeScript and has all features that the SDK uses. */
const NODE_MIN = [22, 18] as const;

/** The environment for a service, with a notice if it does not use the machine's Node.js. */
export interface NodeJsChoice {
  readonly environment: Environment;
  readonly notice: string | undefined;
}

/** Programs that use the `node` on the PATH. */
const RUN_WITH_NODE = /^(node|npm|npx|pnpm|yarn|tsx|ts-node|nodemon)$/;

/**
 * Returns the environment for a service. If the service needs Node.js and the machine's is too old
 * or missing, Stet's own comes first on the PATH.
 * @param program the program that starts the service
 * @param own path of the Node.js that runs this process
 */
export function chooseNodeJs(program: string, environment: Environment, own: string): NodeJsChoice {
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
