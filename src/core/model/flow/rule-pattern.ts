/**
 * Converts the path pattern of a flow-control rule between its written and stored forms. The
 * written form may contain arbitrary user values, as in `mail/ada@example.com`, which are stored as
 * hashes.
 */
import { asLimitComponent } from "./call-template.ts";
import { LIMIT_COMPONENTS_MAX } from "./flow-metadata.ts";

const PATTERN_LENGTH_MAX = 1_000;

/**
 * Returns the form in which a pattern is stored and matched: each part that is not a valid path
 * component is replaced by its hash.
 */
export function toStoredRulePattern(written: string): string {
  return written
    .split("/")
    .map((part) => (part === "*" ? part : asLimitComponent(part)))
    .join("/");
}

/** Finds mistakes that `toStoredRulePattern` would turn into a rule that never applies. */
export function findRulePatternProblem(written: string): string | undefined {
  if (written === "") return "pattern cannot be empty";
  if (written.length > PATTERN_LENGTH_MAX) {
    return `a pattern has at most ${PATTERN_LENGTH_MAX} characters`;
  }
  const parts = written.split("/");
  if (parts.length > LIMIT_COMPONENTS_MAX) {
    return `too many path components (max ${LIMIT_COMPONENTS_MAX})`;
  }
  const problem = parts.map(findPartProblem).find((each) => each !== undefined);
  return problem && `invalid component: ${problem}`;
}

function findPartProblem(part: string): string | undefined {
  if (part === "") return "value cannot be empty";
  if (part !== "*" && part.includes("*")) return "* stands for a whole part, as in mail/*";
  if (/\{(?:\$|key\}|scope\}|header\.)/.test(part)) {
    return "a pattern has no templates: write * for each value, as in mail/*";
  }
  if (part !== part.trim()) return "it begins or ends with a space";
  return /[\p{C}\uFFFD]/u.test(part) ? "it has an invisible or damaged character" : undefined;
}

/**
 * Makes a limit path readable: replaces its hashed components with the texts that the operator
 * wrote in the matching rule's pattern.
 */
export function toReadableLimitPath(path: string, written: string | undefined): string {
  const texts = written?.split("/") ?? [];
  return path
    .split("/")
    .map((part, at) => (texts[at] === undefined || texts[at] === "*" ? part : texts[at]))
    .join("/");
}
