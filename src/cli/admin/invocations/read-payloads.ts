/** Inputs and results of invocations, for commands that print them. */
import type { Run } from "../../command.ts";
import {
  EXIT_FORBIDDEN,
  EXIT_NOT_FOUND,
  type OperatorError,
} from "../../operator/operator-error.ts";
import type { AdminClient } from "../admin-client.ts";
import { payloadFields, readOutcome, resultOf } from "../calls/payloads.ts";

type Payloads = readonly (readonly [name: string, bytes: Buffer])[];

/** Each takes two requests. */
const ROWS_MAX = 1_000;
const BYTES_MAX = 64 * 1024 * 1024;
const AT_ONCE = 8;

/** Those that it has, and that are still kept. */
export async function readPayloads(client: AdminClient, id: string): Promise<Payloads> {
  const orNothing = (error: OperatorError) => {
    if (error.exitCode !== EXIT_NOT_FOUND) throw error;
    return Buffer.alloc(0);
  };
  const payloads = {
    // The handler gets its input as the result of its first step.
    input: await client.fetch(`/stet/invocations/${id}/journal/0/result`).catch(orNothing),
    result: await readOutcome(client, id).then(resultOf, orNothing),
  };
  return Object.entries(payloads).filter(([, bytes]) => bytes.length > 0);
}

/**
 * With `--json`, adds `input` and `result` to invocations. Roles that see no payloads get the rows
 * as they are, and so does `--no-payloads`.
 */
export async function withPayloads<Row extends { readonly id: string }>(
  { client, options, note }: Run<{ readonly payloads?: boolean }>,
  rows: readonly Row[],
): Promise<readonly Row[]> {
  if (options.json !== true || options.payloads === false) return rows;
  const filled: Row[] = [];
  let byteCount = 0;
  const fill = async (row: Row): Promise<Row> => {
    const payloads = await readPayloads(client, row.id);
    for (const [, bytes] of payloads) byteCount += bytes.length;
    return Object.assign(
      { ...row },
      ...payloads.map(([name, bytes]) => payloadFields(name, bytes)),
    );
  };
  try {
    while (filled.length < Math.min(rows.length, ROWS_MAX) && byteCount < BYTES_MAX) {
      // The first one tells whether the role may.
      const end = Math.min(ROWS_MAX, filled.length === 0 ? 1 : filled.length + AT_ONCE);
      filled.push(...(await Promise.all(rows.slice(filled.length, end).map(fill))));
    }
  } catch (error) {
    if ((error as OperatorError).exitCode !== EXIT_FORBIDDEN) throw error;
    return rows;
  }
  if (filled.length < rows.length) note(`Only the first ${filled.length} have input and result`);
  return [...filled, ...rows.slice(filled.length)];
}
