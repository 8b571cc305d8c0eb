/** Converts steps to the columnar form that the console reads. */

import type { BuiltInStepView } from "#core/api-types/built-in-steps";
import type { StepColumns } from "#core/api-types/views";
import type { Step } from "#core/journal/index";
import { formatRfc3339, hideSignedTokens, shortenText } from "#core/model/index";
import { STACK_KEY } from "#core/model/job-failure";
import { builtInViewOf, withBuiltInResult } from "./built-in-steps.ts";
import { payloadPreviewOf } from "./payload-preview.ts";

/** Maximum length of a failure message, which may contain a handler's stack trace. */
const MESSAGE_LENGTH_MAX = 2_000;
const STACK_LENGTH_MAX = 8_000;
const NOTHING = { text: null, bytes: 0 };

type Cell = ReturnType<typeof cellOf>;

/**
 * A journal step whose input and result are cut to short previews, so that it does not keep the
 * journal's payloads in memory.
 */
export interface StepPreview extends Omit<Step, "input" | "result" | "failure"> {
  readonly failure: Omit<StepColumns["failures"][number], "row"> | undefined;
  readonly input: Cell;
  readonly result: Cell;
  readonly builtIn: BuiltInStepView | undefined;
}

/** Converts the journal steps of one `StepReader` to previews with truncated payloads. */
export class StepPreviewer {
  readonly #previewBytes: number;
  /**
   * The input preview of each step. It is kept because the reader returns a step again when the
   * step gets its result.
   */
  readonly #inputs = new WeakMap<Step, Pick<StepPreview, "input" | "builtIn">>();

  /** @param previewBytes bytes of each payload that are shown */
  constructor(previewBytes: number) {
    this.#previewBytes = previewBytes;
  }

  /**
   * Returns a step's preview, and clears `step.input` to free its memory, since the reader keeps
   * unfinished steps.
   */
  take(step: Step): StepPreview {
    const known = this.#inputs.get(step) ?? {
      input: cellOf(step.input, this.#previewBytes),
      builtIn: builtInViewOf(step),
    };
    this.#inputs.set(step, known);
    step.input = undefined;
    const stack = step.failure?.metadata?.find(([key]) => key === STACK_KEY)?.[1];
    const failure = step.failure && {
      ...(stack && { stack: shortenText(hideSignedTokens(stack), STACK_LENGTH_MAX) }),
      code: step.failure.code,
      message: shortenText(hideSignedTokens(step.failure.message), MESSAGE_LENGTH_MAX),
    };
    const result = cellOf(step.result, this.#previewBytes);
    const builtIn = withBuiltInResult(known.builtIn, step, this.#previewBytes);
    return { ...step, input: known.input, result, failure, builtIn };
  }
}

/** Converts steps to one array per field, with start times relative to `epochMs`. */
export function stepColumnsOf(steps: readonly StepPreview[], epochMs: number): StepColumns {
  return {
    index: steps.map(({ index }) => index),
    kind: steps.map(({ kind }) => kind),
    name: steps.map(({ name }) => name),
    epoch: formatRfc3339(epochMs),
    start_ms: steps.map(({ startMs }) => startMs - epochMs),
    took_ms: steps.map(({ startMs, endMs }) => (endMs === undefined ? null : endMs - startMs)),
    input: steps.map(({ input }) => input.text),
    input_bytes: steps.map(({ input }) => input.bytes),
    result: steps.map(({ result }) => result.text),
    result_bytes: steps.map(({ result }) => result.bytes),
    failures: rowsWith(steps, ({ failure }) => failure),
    called: rowsWith(steps, ({ called }) => called),
    until: rowsWith(steps, ({ untilMs }) => {
      return untilMs === undefined ? undefined : { at: formatRfc3339(untilMs) };
    }),
    result_offset: steps.map(({ index, endIndex }) =>
      endIndex === undefined ? null : endIndex - index,
    ),
    built_in: rowsWith(steps, ({ builtIn }) => builtIn),
  };
}

function cellOf(
  payload: Uint8Array | undefined,
  previewBytes: number,
): { readonly text: string | null; readonly bytes: number } {
  if (payload === undefined) return NOTHING;
  const { text, isText } = payloadPreviewOf(payload, previewBytes);
  return { text, bytes: isText ? payload.length : -payload.length };
}

function rowsWith<T extends object>(
  steps: readonly StepPreview[],
  fieldsOf: (step: StepPreview) => T | undefined,
): readonly ({ readonly row: number } & T)[] {
  return steps.flatMap((step, row) => {
    const fields = fieldsOf(step);
    return fields === undefined ? [] : [{ row, ...fields }];
  });
}
