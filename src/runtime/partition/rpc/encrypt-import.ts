import { splitServiceInstanceKey } from "#core/model/index";
import type { ImportedRow } from "#core/state-machine/imported-rows";
import type { Encryption } from "#security/encryption/index";
import type { PartitionRequest } from "../client.ts";

type Batch = Extract<PartitionRequest, { readonly kind: "import-rows" }>;

/**
 * Encrypts each imported row with the key of its scope.
 * @throws ServerError `KEY_DESTROYED`
 */
export function encryptImport(batch: Batch, encryption: Encryption): Batch {
  const encryptorOf = (scope: string | undefined) => {
    encryption.requireKey(scope);
    return encryption.for(scope);
  };
  const encrypt = (row: ImportedRow): ImportedRow => {
    if ("instance" in row) {
      const encryptor = encryptorOf(splitServiceInstanceKey(row.instance).scope);
      if (row.kind === "state") return { ...row, value: encryptor.value(row.value) };
      return { ...row, result: encryptor.result(row.result) };
    }
    if (!("entries" in row)) return row;
    const encryptor = encryptorOf(row.kind === "entries" ? row.scope : row.metadata.target.scope);
    const entries = row.entries.map((entry) => encryptor.entry(entry));
    if (row.kind === "entries" || row.stage.kind !== "completed") return { ...row, entries };
    return { ...row, entries, stage: { ...row.stage, result: encryptor.result(row.stage.result) } };
  };
  return { ...batch, rows: batch.rows.map(encrypt) };
}
