/** Reads the inputs and results of invocations, for commands that print them. */
import type { PayloadPage } from "#core/api-types/views";
import type { CommandRun } from "../../command.ts";
import { EXIT_FORBIDDEN, type OperatorError } from "../../operator/operator-error.ts";
import type { AdminClient } from "../admin-client.ts";
import { payloadJsonFields } from "../calls/payloads.ts";

type Payloads = readonly (readonly [name: string, bytes: Buffer])[];

const BYTES_MAX = 64 * 1024 * 1024;
const AT_ONCE = 100;

/** Returns the input and result of an invocation, as far as they exist and are still retained. */
export async function readPayloads(client: AdminClient, id: string): Promise<Payloads> {
  return payloadsIn(await readPage(client, [id]), id);
}

function readPage(client: AdminClient, ids: readonly string[]): Promise<PayloadPage> {
  return client.call("/stet/payloads", { query: { ids: ids.join() } });
}

function payloadsIn({ payloads }: PayloadPage, id: string): Payloads {
  const encoded = Object.entries(payloads[id] ?? {});
  return encoded.map(([name, text]) => [name, Buffer.from(text, "base64")]);
}

/**
 * With `--json`, adds `input` and `result` to invocations. The rows stay unchanged with
 * `--no-payloads`, or if the role may not see payloads.
 */
export async function withPayloads<Row extends { readonly id: string }>(
  { client, options, note }: CommandRun<{ readonly payloads?: boolean }>,
  rows: readonly Row[],
): Promise<readonly Row[]> {
  if (options.json !== true || options.payloads === false) return rows;
  const found = new Map<string, Payloads>();
  const wanted = rows.map(({ id }) => id);
  let byteCount = 0;
  try {
    while (wanted.length > 0 && byteCount < BYTES_MAX) {
      const page = await readPage(client, wanted.splice(0, AT_ONCE));
      wanted.unshift(...page.left);
      for (const id of Object.keys(page.payloads)) {
        const payloads = payloadsIn(page, id);
        found.set(id, payloads);
        for (const [, bytes] of payloads) byteCount += bytes.length;
      }
    }
    if (wanted.length > 0) note(`Payloads exceed 64 MiB: ${wanted.length} rows come without`);
  } catch (error) {
    // Nodes of an earlier version lack this route. The rows are still useful without payloads.
    const { exitCode, message } = error as OperatorError;
    if (exitCode !== EXIT_FORBIDDEN) note(`Inputs and results are missing: ${message}`);
  }
  return rows.map((row) => {
    const fields = (found.get(row.id) ?? []).map(([name, bytes]) => payloadJsonFields(name, bytes));
    return Object.assign({ ...row }, ...fields);
  });
}
