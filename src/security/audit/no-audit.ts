import type { AuditLog } from "./audit-log.ts";

/** The part of the audit log that the ports use. */
export type AuditRecorder = Pick<AuditLog, "isOn" | "record" | "refuse">;

/** An audit log that records nothing. */
export const NO_AUDIT: AuditRecorder = {
  isOn: false,
  record: async (_event, work) => work(),
  refuse: () => undefined,
};
