import { decodeEntryDetails } from "#core/journal/index";
import type { InvocationId } from "#core/model/index";
import { JOB_FAILURE_MARK } from "#core/model/job-failure";
import {
  CONTROL_TYPES,
  controlTypeName,
  decodeErrorMessage,
  decodeRunProposal,
} from "#core/service-protocol/index";
import type { HandlerMessage } from "./api.ts";

const HEADER_BYTES = 8;
/** Message types from this value on are commands. */
const COMMANDS_START = 0x0400;
const TEXTS: Readonly<Record<string, string>> = {
  run: "step",
  output: "result",
  call: "call of",
  "one-way-call": "message to",
};

/**
 * Describes handlers' messages in words. It remembers each step's name, since a result has only an
 * id.
 */
export class HandlerMessageDescriber {
  readonly #steps = new Map<string, string>();

  describe(target: string, frame: Buffer): HandlerMessage {
    const type = frame.readUInt16BE(0);
    const body = frame.subarray(HEADER_BYTES);
    if (type === CONTROL_TYPES.error) {
      const failure = decodeErrorMessage(body);
      // This message ends a job, so a crash at it matters as much as one at a result.
      const isStep = failure.stacktrace?.startsWith(JOB_FAILURE_MARK) === true;
      return { text: `the failure of ${target}`, isStep, failure };
    }
    if (type === CONTROL_TYPES.proposeRunCompletion) {
      const step = this.#steps.get(`${target} ${decodeRunProposal(body).completionId}`) ?? "a step";
      return { text: `the result of ${step} of ${target}`, isStep: true, failure: undefined };
    }
    if (type < COMMANDS_START) {
      const isEnd = type === CONTROL_TYPES.end;
      const name = isEnd ? "end" : controlTypeName(type);
      return { text: `the ${name} of ${target}`, isStep: isEnd, failure: undefined };
    }
    const { kind, name, target: callee, completionIds } = decodeEntryDetails(ANY, { type, body });
    const word = TEXTS[kind] ?? kind.replaceAll("-", " ");
    const object = callee === undefined ? quoted(name) : ` ${callee.service}/${callee.handler}`;
    const step = `the ${word}${object}`;
    for (const id of completionIds) this.#steps.set(`${target} ${id}`, step);
    return { text: `${step} of ${target}`, isStep: true, failure: undefined };
  }
}

/** A dummy invocation id. It appears only in the names of awakeables, which no test compares. */
const ANY = "inv_1" as InvocationId;

function quoted(name: string): string {
  return name === "" ? "" : ` "${name}"`;
}
