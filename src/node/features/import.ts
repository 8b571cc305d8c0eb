import { IMPORT_INSPECTORS, ImportService } from "#backup/import/import-service";
import { createPartitionScanner } from "#runtime/partition/index";
import type { NodeParts } from "../feature.ts";

/** Lets `stet import` fill a new cluster. */
export function openImport(parts: NodeParts) {
  const scanner = createPartitionScanner(parts.host);
  const imports = new ImportService({ ...parts, scanner, clock: parts.world.clock });
  return { routeServices: { imports }, inspectors: IMPORT_INSPECTORS };
}
