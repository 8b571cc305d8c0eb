/**
 * `onFailure` runs as a call of its own, which the failed job sends. In the job's own call, each of
 * its steps would replay the job, and so repeat all that the job does outside steps.
 */
import { Buffer } from "node:buffer";
import type { Context, Serde, TerminalError } from "@restatedev/restate-sdk/fetch";
import { JSON_SERDE } from "#libraries/client/json-serde";
import { codecsOf } from "./sdk-internals.ts";

/** The terminal error with which a job has ended. */
export interface Failure {
  readonly message: string;
  readonly code: number;
  /** This is the id of the job. `onFailure` has one of its own. */
  readonly invocationId: string;
}

export interface FailureOption<TContext, Input> {
  /**
   * Runs once after the job has failed for good, as a durable call that can take steps. It does not
   * run after a cancellation or a kill. In a workflow, it cannot write state. Without a schema as
   * `input`, write the type of its second parameter.
   */
  readonly onFailure?: (context: TContext, input: Input, failure: Failure) => unknown;
}

/** This is a stored format. It has the bytes of the job's input, as text if they are UTF-8. */
export interface FailedJob {
  readonly input?: string;
  readonly inputBase64?: string;
  readonly failure: Failure;
}

export const FAILURE_SUFFIX = "_onFailure";

export function sendFailure(context: Context, { message, code }: TerminalError): void {
  const { id, target, scope, body } = context.request();
  const bytes = Buffer.from(body);
  const input = bytes.toString();
  const kept = bytes.equals(Buffer.from(input))
    ? { input }
    : { inputBase64: bytes.toString("base64") };
  context.genericSend<FailedJob>({
    service: target.service,
    method: target.handler + FAILURE_SUFFIX,
    key: target.key ?? "",
    ...(scope !== undefined && { scope }),
    parameter: { ...kept, failure: { message, code, invocationId: id } },
    inputSerde: JSON_SERDE,
  });
}

/** Reads the input as the SDK has read it for the job, so a schema's defaults apply again. */
export async function inputOf(context: Context, job: FailedJob, serde?: Serde<unknown>) {
  const { defaultSerde, journalValueCodec } = codecsOf(context);
  const bytes = Buffer.from(
    job.inputBase64 ?? job.input ?? "",
    job.inputBase64 ? "base64" : "utf8",
  );
  return (serde ?? defaultSerde).deserialize(await journalValueCodec.decode(new Uint8Array(bytes)));
}
