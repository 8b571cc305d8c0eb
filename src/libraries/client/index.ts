/** What programs that call handlers may use of this package, as `stet/client`. */

export type { IngestOptions, IngestRecord, Refusal } from "./ingest.ts";
export { ingest } from "./ingest.ts";
