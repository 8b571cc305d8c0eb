/** Rewrites the node's JSON log lines as short messages for developers. */

interface LogLine {
  readonly target: string;
  readonly fields: { readonly message: string; readonly [name: string]: unknown };
}

/** The log message for a refused call. Most of its fields are redundant, and are left out. */
const REFUSED = "Request refused";
/** The error code for a request whose client disconnected. The invocation continues. */
const CLIENT_LEFT = "REQUEST_ABORTED";
/** Matches the error for a port in use, most often by a forgotten node. */
const TAKEN = /^(Cannot listen .*: another process listens there)\./;

/**
 * Rewrites one of the node's log lines as a short message. Text that is not JSON is only trimmed at
 * its end.
 */
export function describeLogLine(text: string): string {
  let line: LogLine;
  try {
    line = JSON.parse(text) as LogLine;
  } catch {
    return text.trimEnd();
  }
  const { message, error, ...fields } = line.fields;
  if (message === REFUSED) {
    const target = String(fields["target"]).replace(/^(?=\/$)|^\//, "");
    if (fields["code"] === CLIENT_LEFT) return `${target}  its client left before the answer`;
    return `${target}  refused: ${fields["reason"]}`;
  }
  const [, taken] = TAKEN.exec(printField(error)) ?? [];
  if (taken !== undefined) {
    return (
      `${taken}. If that is stet dev for another service, start this one with PORT=9081 and ` +
      "let the node take it: stet deployments register 9081. Or have a node beside it: " +
      "stet dev --use-random-ports"
    );
  }
  const reason = error === undefined ? "" : `: ${printField(error)}`;
  const details = Object.entries(fields).map(([name, value]) => `${name} ${printField(value)}`);
  return `${message}${details.length === 0 ? "" : ` (${details.join(", ")})`}${reason}`;
}

function printField(value: unknown): string {
  if (typeof value !== "object" || value === null) return String(value);
  return "message" in value ? String(value.message) : JSON.stringify(value);
}
