/** Converts steps to the columnar form that the console reads. */

import type { StepColumns } from "#core/api-types/views";
import type { Step } from "#core/journal/index";
import { formatRfc3339, hideSignedTokens, shortenText } from "#core/model/index";
import { payloadPreviewOf } from "./payload-preview.ts";

/** Maximum length of a failure message, which may contain a handler's stack trace. */
const MESSAGE_LENGTH_MAX = 2_000;
const NOTHING = { text: null, bytes: 0 };

/**
 * Converts journal steps to one array per field, with start times relative to `epochMs`.
 * @param previewBytes bytes of each payload that are shown
 */
export function stepColumnsOf(
  steps: readonly Step[],
  { epochMs, previewBytes }: { readonly epochMs: number; readonly previewBytes: number },
): StepColumns {
  const inputs = steps.map(({ input }) => cellOf(input, previewBytes));
  const results = steps.map(({ result }) => cellOf(result, previewBytes));
  return {
    index: steps.map(({ index }) => index),
    kind: steps.map(({ kind }) => kind),
    name: steps.map(({ name }) => name),
    epoch: formatRfc3339(epochMs),
    start_ms: steps.map(({ startMs }) => startMs - epochMs),
    took_ms: steps.map(({ startMs, endMs }) => (endMs === undefined ? null : endMs - startMs)),
    input: inputs.map(({ text }) => text),
    input_bytes: inputs.map(({ bytes }) => bytes),
    result: results.map(({ text }) => text),
    result_bytes: results.map(({ bytes }) => bytes),
    failures: rowsWith(steps, ({ failure }) => {
      if (failure === undefined) return undefined;
      return {
        code: failure.code,
        message: shortenText(hideSignedTokens(failure.message), MESSAGE_LENGTH_MAX),
      };
    }),
    called: rowsWith(steps, ({ called }) => called),
    until: rowsWith(steps, ({ untilMs }) => {
      return untilMs === undefined ? undefined : { at: formatRfc3339(untilMs) };
    }),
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
  steps: readonly Step[],
  fieldsOf: (step: Step) => T | undefined,
): readonly ({ readonly row: number } & T)[] {
  return steps.flatMap((step, row) => {
    const fields = fieldsOf(step);
    return fields === undefined ? [] : [{ row, ...fields }];
  });
}
