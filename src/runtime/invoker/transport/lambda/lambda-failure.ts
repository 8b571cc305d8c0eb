/** Builds errors for Lambda responses without a result. The messages begin like Restate's. */
import type { FetchedResponse } from "../fetch-once.ts";
import { HANDLER_NEVER_RAN_STATUSES, TransportError } from "../transport.ts";
import { LAMBDA_PAYLOAD_BYTES_MAX } from "./lambda-event.ts";

const PRINTED_BYTES_MAX = 2_000;
/**
 * The header that only Lambda's own errors have. It tells them from errors of a proxy, which may
 * time out while the function still runs.
 */
const ERROR_HEADER = "x-amzn-errortype";

const SERVICE_ADVICE: ReadonlyMap<string, string> = new Map([
  [
    "TooManyRequestsException",
    "The node has slowed down, but Lambda still throttles the function: raise its concurrency",
  ],
  ["ResourceNotFoundException", "Check the ARN, and that its version or alias still exists"],
  [
    "AccessDeniedException",
    "The node's identity, or the assumed role, needs lambda:InvokeFunction for this ARN",
  ],
  ["UnrecognizedClientException", "Check the AWS credentials of the node"],
  ["InvalidSignatureException", "Check the secret key and the clock of the node"],
]);

const FUNCTION_ADVICE: readonly (readonly [RegExp, string])[] = [
  [
    /ResponseSizeTooLarge/,
    `AWS Lambda returns at most ${LAMBDA_PAYLOAD_BYTES_MAX} bytes in base64: keep large results ` +
      "in a store such as S3 and return their keys",
  ],
  [
    /Sandbox\.Timedout|Task timed out/,
    "Raise the timeout of the function above the time of its longest step",
  ],
  [/Runtime\.OutOfMemory/, "Give the function more memory"],
];

/** The name of the error with which Lambda has refused a call. */
export function lambdaErrorNameOf({ status, headers }: FetchedResponse): string {
  return headers.get(ERROR_HEADER)?.split(":", 1)[0] ?? `status ${status}`;
}

/** Returns the error for a response without a result, or `undefined` if it has a result. */
export function lambdaFailureOf(answer: FetchedResponse): TransportError | undefined {
  const { status, headers, body } = answer;
  if (status === 200 && !headers.has("x-amz-function-error")) return undefined;
  const text = new TextDecoder().decode(body.subarray(0, PRINTED_BYTES_MAX));
  if (status === 200) {
    const advice = FUNCTION_ADVICE.find(([pattern]) => pattern.test(text))?.[1];
    const reason = `function returned an error during execution: ${text}`;
    return new TransportError("LAMBDA_FAILED", withAdvice(reason, advice));
  }
  const name = lambdaErrorNameOf(answer);
  // Keep only the first line: after a wrong signature, AWS quotes the request with its session
  // token.
  const [message = ""] = (messageOf(body) ?? text).split(/\n|\\n/, 1);
  const reason = `lambda service returned error: service error: ${name}: ${message}`;
  // 409: the function is still being created or updated.
  const isLasting = status < 500 && status !== 409;
  return new TransportError(
    isLasting ? "LAMBDA_REFUSED" : "LAMBDA_FAILED",
    withAdvice(reason, SERVICE_ADVICE.get(name)),
    {
      retrySafe:
        HANDLER_NEVER_RAN_STATUSES.has(status) || (status < 500 && headers.has(ERROR_HEADER)),
    },
  );
}

function messageOf(body: Uint8Array): string | undefined {
  try {
    const fields = JSON.parse(new TextDecoder().decode(body)) as Record<string, unknown>;
    const message = fields["message"] ?? fields["Message"];
    return typeof message === "string" ? message.slice(0, PRINTED_BYTES_MAX) : undefined;
  } catch {
    return undefined;
  }
}

function withAdvice(reason: string, advice: string | undefined): string {
  return advice === undefined ? reason : `${reason.replace(/\.$/, "")}. ${advice}`;
}
