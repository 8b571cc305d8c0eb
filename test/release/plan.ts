/** Plans the gate's rows. Each target of the Makefile is one, unless a list here names it. */
import { SIMULATION_KINDS } from "../simulation/nodes/kinds.ts";

/** One command of the gate. */
export interface Row {
  readonly name: string;
  readonly target: string;
  /** These follow the target, such as `FROM=099ae341`. */
  readonly variables: readonly string[];
  readonly lane: Lane;
}

/**
 * Rows with real timeouts run one at a time. Those that only compute run beside them on the other
 * cores, except beside a row that needs the whole machine.
 */
export type Lane = "real-time" | "compute" | "alone";

/** Users upgrade from this revision. */
export const LAST_RELEASE = "099ae341";
const SIMULATION_SECONDS = 600;

/** The targets under these headings of the Makefile check nothing. */
const OTHER_SECTIONS = ["Build and run", "Benchmarks"];

/** These targets are left out, each for its reason. */
export const LEFT_OUT: Readonly<Record<string, string>> = {
  release: "it is the gate",
  mutants: "a person has to judge its survivors",
  "integration-all": "verify and integration-long run its files",
  integration: "it is a half of integration-all",
  connectors: "it is the other half",
  "replay-record": "it writes a fixture",
  "test-raft": "it needs a folder of outside scripts, and make test has ours",
};

/** The row on the left runs all that the targets on the right do. */
export const CONTAINS: Readonly<Record<string, readonly string[]>> = {
  verify: ["lint", "tidy", "simulation", "integration-short", "python"],
  conformance: ["conformance-stet"],
  import: ["import-short"],
  kafka: ["kafka-short"],
  mcp: ["mcp-short"],
  packages: ["production"],
};

export const LANES: Readonly<Record<string, Lane>> = {
  sim: "compute",
  "planted-bugs": "compute",
  verify: "alone",
  "integration-long": "alone",
  "production-day": "alone",
  ordinary: "alone",
  "old-cluster": "alone",
  kubernetes: "alone",
};

/** These targets get variables, or have several rows. The keys are the names of the rows. */
function variantsOf(target: string, seed: number): Readonly<Record<string, readonly string[]>> {
  switch (target) {
    case "test":
      return { "test/new-seed": [`PROPERTY_SEED=${seed}`] };
    case "sim": {
      const seeds = [`SECONDS=${SIMULATION_SECONDS}`, `FROM=${seed}`];
      const rows = SIMULATION_KINDS.map((kind) => [`sim/${kind}`, [`KIND=${kind}`, ...seeds]]);
      return Object.fromEntries(rows);
    }
    case "production-day":
      return { [target]: [], "production-day/threads": ["ARGS=--threads 2"] };
    case "old-cluster":
      return { [target]: ["ARGS=--only aged"], "old-cluster/soak": ["ARGS=--only soak"] };
    case "upgrade":
      return { [target]: [`FROM=${LAST_RELEASE}`] };
    case "linearizability":
      return { [target]: ["ARGS=--porcupine"] };
    default:
      return { [target]: [] };
  }
}

/**
 * Returns the rows in the order of the Makefile. Seeds follow from the revision, so each revision
 * has fresh ones, and a second try meets the seed that has failed.
 */
export function planRows(makefile: string, revision: string): Row[] {
  const seed = Number.parseInt(revision.slice(0, 7), 16);
  const others = new Set([...Object.keys(LEFT_OUT), ...Object.values(CONTAINS).flat()]);
  return readChecks(makefile)
    .filter((target) => !others.has(target))
    .flatMap((target) =>
      Object.entries(variantsOf(target, seed)).map(([name, variables]) => {
        return { name, target, variables, lane: LANES[target] ?? "real-time" };
      }),
    );
}

/** Returns the targets that check something. A group only runs others, so it is not one of them. */
export function readChecks(makefile: string): string[] {
  const text = makefile
    .replaceAll("\\\n", " ")
    .split(/^##@ /m)
    .filter((section) => !OTHER_SECTIONS.some((heading) => section.startsWith(`${heading}\n`)))
    .join("")
    .replaceAll(/^(#.*)?\n/gm, "");
  const rules = [...text.matchAll(/^(\w[\w.-]*(?: \w[\w.-]*)*) *:(?!=)([^#\n]*).*(\n\t)?/gm)].map(
    ([, names = "", needs = "", recipe]) => ({ names: names.split(" "), needs, recipe }),
  );
  const all = new Set(rules.flatMap(({ names }) => names));
  const areChecks = (needs: string) =>
    needs
      .trim()
      .split(/ +/)
      .every((need) => all.has(need));
  const own = rules.filter(({ needs, recipe }) => recipe !== undefined || !areChecks(needs));
  return [...new Set(own.flatMap(({ names }) => names))];
}
