/**
 * An SDK can write no result in a replay, and cannot write a send and a result as one. So the
 * libraries fail a job with an Error message, whose stack trace is this mark, a `JobFailure` as one
 * line of JSON, and the input for `onFailure`. No real stack trace begins with a user's text.
 */
export const JOB_FAILURE_MARK = "stet-job-failure\n";

export interface JobFailure {
  readonly code: number;
  readonly metadata: readonly (readonly [key: string, value: string])[];
  /** The handler of the same service that Stet starts, with the job's key and scope. */
  readonly onFailure?: string | undefined;
  readonly isBase64?: boolean | undefined;
}

/** The handler of an `onFailure` names its job with this metadata. 0.6.0 warns of `stet` names. */
export const FAILURE_OF_METADATA = "library.failure-of";

/** The recorded failure of a step has its stack trace in this metadata. */
export const STACK_KEY = "stet-stack";
