import { z } from "zod";
import { byteSize, duration, integer, list, originList, text, toggle } from "./leaf.ts";
import { listenerShape, requestsLimitSetting } from "./listener-section.ts";
import { rolesByNameSetting } from "./roles-leaf.ts";

/** The `[admin]` section: the admin port, and SQL over live state. */
export const adminSection = z
  .strictObject({
    ...listenerShape("admin"),
    "concurrent-api-requests-limit": requestsLimitSetting(),
    "requests-per-identity-limit": integer({ min: 1 })
      .optional()
      .describe(
        "Number of requests per second that each node takes from one token, person or " +
          "certificate; it refuses more with status 429. The --rate of a token replaces it. No " +
          "limit when unset.",
      ),
    "require-tls": toggle()
      .optional()
      .describe(
        "Refuse clients without TLS on this port. Unset: false, unless the node runs with " +
          "--production or require-protection, and has a certificate of stet access.",
      ),
    "allowed-origins": originList()
      .default([])
      .describe(
        "Other origins under which browsers reach this port, such as http://stet.internal:9070. " +
          "Their pages may send changes. A port that needs no token also accepts their host " +
          "names, besides IP addresses, localhost and the node's own names; so does the node " +
          "port. Programs need no entry.",
      ),
    "disable-web-ui": toggle().default(false).describe("Do not serve the console."),
    "disable-payload-search": toggle()
      .default(false)
      .describe(
        "Keep inputs and results out of this node's index, which otherwise has the first 4 KiB " +
          "of each on disk. Searches then look at ids, keys and errors only. After a change, the " +
          "node deletes its old index when it starts, and builds a new one.",
      ),
    "prebuild-sql-index": toggle()
      .default(false)
      .describe(
        "Build the SQL index before the first query, once the node has about 50,000 invocations " +
          "and is not busy, and keep it without queries. Every call then pays for the index.",
      ),
    "deployment-routing-headers": list(text())
      .default([])
      .describe(
        "Headers by which a gateway selects the deployment, such as x-version. Two deployments " +
          "at the same address are different ones if they differ in these headers.",
      ),
    "certificate-roles": rolesByNameSetting()
      .default({})
      .describe(
        "Roles of people and programs by the names in their certificates, such as " +
          '{ "*@ops.example.com" = "operator" }. An authority of tls.ca-files has to issue them, ' +
          "and not for servers: nodes are no people. Browsers then ask those who have one.",
      ),
    "query-engine": z
      .strictObject({
        "memory-size": byteSize()
          .default(1_073_741_824)
          .describe(
            "Memory for all SQL queries, lists and searches together. A query that needs more " +
              "fails; raise it for joins over many invocations. The process that runs them " +
              "takes up to 512 MiB on top of it, and is restarted if it exceeds that. In a " +
              "container, queries get at most its memory limit less 1 GiB, or a quarter of the " +
              "limit if that is more.",
          ),
        "index-memory-size": byteSize({ min: 16 * 1024 * 1024 })
          .optional()
          .describe(
            "The part of memory-size that the SQL index keeps between queries, at most half of " +
              "it; the rest of the index is on disk. By default 96 MiB. Where contents are " +
              "encrypted, it is 300 MB, and the index stays in memory as long as it fits. It " +
              "does not bound the query process, which takes 140 MiB itself, and up to 300 MiB " +
              "more while it updates the index. The first build of a large index takes more.",
          ),
        timeout: duration({ min: 1, max: 86_400_000 })
          .default(60_000)
          .describe(
            "Time for one SQL query, list or search. A query that takes longer fails. The time " +
              "in which a query waits for the index to be built does not count.",
          ),
        "tmp-dir": text().optional().describe("Folder to which large queries are spilled."),
      })
      .prefault({}),
  })
  .prefault({});
