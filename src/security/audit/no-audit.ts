import type { AuditLog } from "./audit-log.ts";

/** What ports need of the audit log. */
export type Audit = Pick<AuditLog, "isOn" | "record" | "refuse">;

/** Records nothing. */
export const NO_AUDIT: Audit = {
  isOn: false,
  record: async (_event, work) => work(),
  refuse: () => undefined,
};
