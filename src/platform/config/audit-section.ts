import { z } from "zod";
import { byteSize, duration, toggle } from "./leaf.ts";

const DAY_MS = 24 * 60 * 60_000;

/** The `[audit]` section: the log of who changed what. */
export const auditSection = z
  .strictObject({
    enable: toggle()
      .optional()
      .describe(
        "Record changes, refusals and accesses to payloads. When unset, the nodes do so as soon " +
          "as the admin port requires a sign-in: with tokens, an identity provider, " +
          "admin.certificate-roles, or --production.",
      ),
    "include-calls": toggle()
      .default(false)
      .describe(
        "Also record every call of a handler, if ingress.require-token is set. Each then waits " +
          "twice for the replicated log.",
      ),
    retention: duration({ min: 60_000 })
      .default(90 * DAY_MS)
      .describe("How long entries are kept; some stay up to a day longer."),
    "max-size": byteSize({ min: 16 * 1024 * 1024 })
      .default(1024 * 1024 * 1024)
      .describe("Size of all entries; beyond it, the oldest ones go early."),
  })
  .prefault({});
