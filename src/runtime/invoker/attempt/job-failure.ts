/** Ends a job that a library has given up, and starts its `onFailure` with the same event. */
import { utf8Length, writeUtf8 } from "#base/utf8";
import { decodeBase64Url } from "#core/model/encoding/base64-url";
import type { Failure } from "#core/model/index";
import { JOB_FAILURE_MARK, type JobFailure } from "#core/model/job-failure";
import { clampFailureCode } from "#core/model/journal/failure-codec";
import type { Attempt, AttemptOutcome } from "./attempt.ts";
import { attemptFailureOf, protocolViolation } from "./failure-cause.ts";

/**
 * A job that cannot end as it asks is paused, since a retry would run its code beyond its bound.
 *
 * @param text begins with `JOB_FAILURE_MARK`
 */
export function outcomeOfJobFailure(
  { context }: Attempt,
  message: string,
  text: string,
): AttemptOutcome {
  const end = text.indexOf("\n", JOB_FAILURE_MARK.length);
  const job = end < 0 ? undefined : parse(text.slice(JOB_FAILURE_MARK.length, end));
  const parameter = job && decodeInput(text.slice(end + 1), job.isBase64 === true);
  if (job === undefined || parameter === undefined) {
    return {
      kind: "paused",
      cause: protocolViolation(`cannot read the job's failure: ${message}`),
    };
  }
  const metadata = job.metadata.length > 0 ? job.metadata : undefined;
  const failure: Failure = { code: job.code, message, metadata, stacktrace: undefined };
  if (job.onFailure === undefined) return { kind: "job-failed", failure };
  const { service, key = "", scope } = context.target;
  const request = {
    service,
    handler: job.onFailure,
    key,
    scope,
    headers: [],
    parameter,
    idempotencyKey: undefined,
    limitKey: undefined,
  };
  const resolved = context.resolveCommand(
    { kind: "one-way-call", request, invokeTimeMs: 0, invocationIdCompletionId: 0 },
    { ...context, isFailedJob: true },
    undefined,
  );
  if (resolved.ok && resolved.command.kind === "one-way-call") {
    const { call } = resolved.command;
    // Nobody would hear of a refusal, and a job often fails just when its limit is full.
    const flow = { cost: [], ...call.flow, refusable: "never" } as const;
    return { kind: "job-failed", failure, onFailure: { ...call, flow } };
  }
  const reason = resolved.ok === false ? resolved.refusal.reason : "it is no registered handler";
  const problem = `the job has failed, and its onFailure cannot start: ${reason}`;
  return { kind: "paused", cause: attemptFailureOf("RT0018", `${problem}. Its error: ${message}`) };
}

function decodeInput(text: string, isBase64: boolean): Uint8Array | undefined {
  if (isBase64) return decodeBase64Url(text.replaceAll("+", "-").replaceAll("/", "_"));
  const bytes = new Uint8Array(utf8Length(text));
  writeUtf8(text, bytes, 0);
  return bytes;
}

function parse(line: string): JobFailure | undefined {
  try {
    const job: JobFailure = JSON.parse(line);
    const { code, metadata, onFailure = "" } = job;
    const texts = [onFailure, ...metadata.flatMap((pair) => [pair[0], pair[1]])];
    if (!Number.isInteger(code) || code < 0 || texts.some((each) => typeof each !== "string"))
      return undefined;
    return { ...job, code: clampFailureCode(code) };
  } catch {
    return undefined;
  }
}
