import { describeRedirect } from "#core/errors/app-refusals";
import { invocationContentType } from "#core/service-protocol/index";
import type { Attempt, AttemptAction, AttemptInputEvent } from "./attempt.ts";
import { attemptFailureOf, protocolViolation } from "./failure-cause.ts";
import { failAttempt, NO_ACTIONS } from "./transitions.ts";

type Head = Extract<AttemptInputEvent, { readonly kind: "head" }>;

/** Checks status and content type of the response. */
export function advanceOnResponseHead(attempt: Attempt, head: Head): readonly AttemptAction[] {
  attempt.hasHead = true;
  const { status, contentType } = head;
  if (status >= 200 && status < 300) return checkContentType(attempt, contentType);
  switch (status) {
    case 413:
      return failAttempt(
        attempt,
        attemptFailureOf("RT0019", "service replied with content too large (413)"),
      );
    case 415:
      return failAttempt(attempt, attemptFailureOf("RT0015", refusedVersion(attempt), 415));
    case 429:
    case 503:
      return failAttempt(
        attempt,
        attemptFailureOf("RT0023", `service is rate limited, it replied with ${status}`),
        {
          retryDelayMs: head.retryAfterMs,
        },
      );
    case 502:
    case 504:
      return failAttempt(
        attempt,
        attemptFailureOf("RT0010", `service is temporarily unavailable: ${status}`),
      );
    default: {
      const redirect = describeRedirect(status, head.location);
      const message = `unexpected http status code: ${status}${redirect}`;
      return failAttempt(attempt, protocolViolation(message));
    }
  }
}

function refusedVersion(attempt: Attempt): string {
  return (
    "the SDK deployed on the deployment does not support the service protocol version " +
    `${attempt.context.version}, it replied with 415`
  );
}

function checkContentType(
  attempt: Attempt,
  contentType: string | undefined,
): readonly AttemptAction[] {
  const expected = invocationContentType(attempt.context.version);
  if (contentType === expected) return NO_ACTIONS;
  const actual = contentType === undefined ? "no content type" : `content type '${contentType}'`;
  return failAttempt(
    attempt,
    protocolViolation(`the response has ${actual}, expected '${expected}'`),
    {
      isReset: true,
    },
  );
}
