/** The meaning of a Restate error code for a failed attempt, and the advice for it. */
import { adviceOnAppRefusal, WEB_PAGE_ADVICE } from "./app-refusals.ts";

interface AttemptCode {
  readonly meaning: string;
  readonly advice: string;
}

const UPGRADE_SDK =
  "Upgrade the SDK of the deployment, or resume the invocation on one that has a newer SDK";

export const ATTEMPT_CODES = {
  RT0001: {
    meaning: "The handler recorded nothing within the abort timeout, or the node ran out of memory",
    advice:
      "Let a long step send heartbeats, or give the service a longer abort_timeout; see whether " +
      "the node is overloaded",
  },
  RT0003: {
    meaning: "The handler sent a message that is larger than the limit",
    advice:
      "Store large data elsewhere and record where it is, or raise " +
      "networking.message-size-limit. Until then, each retry or resume repeats that work",
  },
  RT0006: {
    meaning: "The node could not start the attempt",
    advice: "Look at the log of the node; the invocation is retried",
  },
  RT0007: {
    meaning: "The handler threw an error that is not terminal",
    advice:
      "Correct the handler or what it depends on; let it throw a terminal error where a retry " +
      "cannot help",
  },
  RT0010: {
    meaning: "The deployment cannot be reached, or its response was cut off",
    advice: "Start it again, or register it where it listens now",
  },
  RT0011: {
    meaning: "No deployment has the handler, or the one where the invocation began is gone",
    advice:
      "Register a deployment that has it, or resume the invocation on another one. For an " +
      "outgoing event, create its destination again",
  },
  RT0012: {
    meaning: "The deployment broke the service protocol",
    advice: "Upgrade its SDK; if there is a proxy before it, see whether that cuts off answers",
  },
  RT0013: {
    meaning: "Deployment and server have no protocol version in common",
    advice: UPGRADE_SDK,
  },
  RT0014: {
    meaning: "The deployment no longer speaks the protocol version with which the invocation began",
    advice: "Resume the invocation on a deployment whose SDK is as old as the one it began with",
  },
  RT0015: {
    meaning: "The SDK refused the protocol version",
    advice: UPGRADE_SDK,
  },
  RT0016: {
    meaning: "The handler takes other steps than those that the invocation has recorded",
    advice:
      "Its code has changed since the invocation began, or it depends on something that is not " +
      "recorded, such as the time. Undo the change, or resume the invocation on a deployment " +
      "with the old code; or kill it and start it again",
  },
  RT0017: {
    meaning: "The handler requested something that is not possible here",
    advice: "Correct what the message names",
  },
  RT0018: {
    meaning: "The handler calls a handler that does not exist",
    advice: "Add it to the service's newest deployment, or correct the name",
  },
  RT0019: {
    meaning: "The deployment refused a request because it is too large",
    advice: "Raise the limit of the proxy or platform before it, or record less",
  },
  RT0020: {
    meaning: "The deployment of the called handler speaks a protocol that is no longer supported",
    advice: "Upgrade the SDK of that deployment",
  },
  RT0023: {
    meaning: "The deployment asked for fewer requests",
    advice: "Start more instances of it, or limit how many invocations run at a time",
  },
  RT0024: {
    meaning: "The handler uses a scope or a limit key where it cannot",
    advice: "Correct what the message names",
  },
  RT0025: {
    meaning: "The handler waits for a combination of results that is nested too deeply",
    advice: "Wait for fewer things at once, or one after the other",
  },
  // Restate has no codes for these failures.
  NODE_STOPPED: {
    meaning: "A node stopped while a step ran; this uses none of the retries",
    advice: "Raise shutdown-timeout above your longest step, or drain a node before you stop it",
  },
  NODE_LOST: {
    meaning: "The node that ran the attempt was lost; this uses none of the retries",
    advice: "Look at the logs of the nodes at that time; stop nodes with SIGTERM, not SIGKILL",
  },
  CRASHES_WORKER: {
    meaning: "Five or more attempts have lost their worker, which this invocation may crash",
    advice:
      "Look for the cause in the worker's log, such as a lack of memory; correct it and resume " +
      "the invocation, or pause or kill it. Stet retries it ever more rarely, up to hourly",
  },
  ID_TOKEN_FAILED: {
    meaning: "The node got no Google ID token for the deployment, or the deployment refused it",
    advice: "Correct the credentials, IAM role or audience that the message names",
  },
} as const satisfies Readonly<Record<string, AttemptCode>>;

/** The TypeScript SDK throws this when a handler waits for two of its promises natively. */
const PARALLEL_AWAITS = /awaitNext already pending/;
const PARALLEL_AWAITS_ADVICE =
  "The handler awaits two promises of the SDK at once, as with Promise.all or two async " +
  "functions. Write RestatePromise.all, allSettled, race or any over the SDK's own promises, or " +
  "define the service with stet-library, where ordinary async code works";

/** A failure's message has these words, and then a duration, if a timeout may have caused it. */
export const CUT_OFF_AFTER = "A timeout of a proxy or host, or a crash, cut the response off after";
export const CUT_OFF_ADVICE =
  "Raise the timeout that matches this time, such as proxy_read_timeout (nginx), --timeout " +
  "(Gunicorn), idleTimeout (Bun) or your platform's longest request, or split the step. If none " +
  "matches, look for a crash in the app's log";

/** These messages narrow down the cause of their code. */
const ADVICE_BY_MESSAGE: readonly (readonly [code: string, message: RegExp, advice: string])[] = [
  ["RT0007", PARALLEL_AWAITS, PARALLEL_AWAITS_ADVICE],
  ["RT0012", /content type 'text\/html/, WEB_PAGE_ADVICE],
  [
    "RT0012",
    /status code: 40[13]/,
    "Exempt the handlers' path from the app's sign-in. Check the deployment's credentials, and " +
      "that its identity keys (REQUEST_IDENTITY_KEYS) include the node's public key",
  ],
  [
    "RT0012",
    /status code: 40[45]/,
    "Check that the app still serves this handler at the registered path",
  ],
  ["RT0012", /status code: 5\d\d/, "Look for the error in the log of the app, or of its proxy"],
  [
    "RT0023",
    /replied with 503/,
    "If it lasts, look at the deployment's load and log. A mount in a web app answers 503 " +
      "while it lacks REQUEST_IDENTITY_KEYS",
  ],
  [
    "RT0018",
    /\/fanOut was not found/,
    "Add the task to the app's list of services, and register the app again",
  ],
];

/** Returns the advice for a failed attempt, or undefined if its error code is unknown. */
export function adviceForAttempt(code: string | undefined, message = ""): string | undefined {
  if (message.includes(CUT_OFF_AFTER)) return CUT_OFF_ADVICE;
  const status = code === "RT0012" ? /status code: (\d+)/.exec(message) : null;
  const onRefusal = status && adviceOnAppRefusal(Number(status[1]), message);
  if (onRefusal) return onRefusal;
  for (const [known, pattern, advice] of ADVICE_BY_MESSAGE) {
    if (code === known && pattern.test(message)) return advice;
  }
  const known: Readonly<Record<string, AttemptCode | undefined>> = ATTEMPT_CODES;
  return code === undefined ? undefined : known[code]?.advice;
}

/**
 * Returns the advice to show next to an attempt's error. An error that the handler's own code threw
 * gets none, because its message says enough.
 */
export function adviceUnlessHandlerError(
  code: string | undefined,
  message: string | undefined,
): string | undefined {
  const advice = adviceForAttempt(code, message);
  return advice === ATTEMPT_CODES.RT0007.advice ? undefined : advice;
}
