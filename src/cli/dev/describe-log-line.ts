/** What the node logs, in the words of people who develop. */

interface LogLine {
  readonly target: string;
  readonly fields: { readonly message: string; readonly [name: string]: unknown };
}

/** Fields of a refused call that say the same again. */
const REFUSED = "Request refused";
/** Code of a request whose connection is closed; what it has called goes on. */
const CLIENT_LEFT = "REQUEST_ABORTED";
/** A port is taken; most often by a node that was forgotten. */
const TAKEN = /^(Cannot listen .*: another process listens there)\./;

/** @param text a line as JSON; what is none stays as it is */
export function describeLogLine(text: string): string {
  let line: LogLine;
  try {
    line = JSON.parse(text) as LogLine;
  } catch {
    return text.trimEnd();
  }
  const { message, error, ...facts } = line.fields;
  if (message === REFUSED) {
    const target = String(facts["target"]).replace(/^(?=\/$)|^\//, "");
    if (facts["code"] === CLIENT_LEFT) return `${target}  its client left before the answer`;
    return `${target}  refused: ${facts["reason"]}`;
  }
  const [, taken] = TAKEN.exec(printFact(error)) ?? [];
  if (taken !== undefined) {
    return (
      `${taken}. If that is stet dev for another service, start this one with PORT=9081 and ` +
      "let the node take it: stet deployments register 9081. Or have a node beside it: " +
      "stet dev --use-random-ports"
    );
  }
  const reason = error === undefined ? "" : `: ${printFact(error)}`;
  const told = Object.entries(facts).map(([name, value]) => `${name} ${printFact(value)}`);
  return `${message}${told.length === 0 ? "" : ` (${told.join(", ")})`}${reason}`;
}

function printFact(value: unknown): string {
  if (typeof value !== "object" || value === null) return String(value);
  return "message" in value ? String(value.message) : JSON.stringify(value);
}
