import { z } from "zod";
import { kafkaClustersSetting } from "./kafka-clusters-leaf.ts";
import { byteSize, choice, duration, integer, originList, text, toggle } from "./leaf.ts";
import { listenerShape, requestsLimitSetting, requireTlsSetting } from "./listener-section.ts";
import { secret } from "./secret-leaf.ts";

/** The `[ingress]` section: the port on which clients call handlers. */
export const ingressSection = z
  .strictObject({
    ...listenerShape("ingress"),
    "concurrent-api-requests-limit": requestsLimitSetting(),
    "require-tls": requireTlsSetting(),
    "connections-per-client-limit": integer({ min: 1 })
      .optional()
      .describe(
        "Number of connections that one client address may have open on each node; the node " +
          "closes further ones. No limit when unset. Behind a proxy, all clients have its address.",
      ),
    "requests-per-client-limit": integer({ min: 1 })
      .optional()
      .describe(
        "Number of requests per second that each node takes from one client address; it refuses " +
          "more with status 429 and says when to try again. No limit when unset.",
      ),
    "requests-per-identity-limit": integer({ min: 1 })
      .optional()
      .describe(
        "With require-token: number of requests per second that each node takes from one token " +
          "or person; it refuses more with status 429. The --rate of a token replaces it. No " +
          "limit when unset.",
      ),
    "require-token": toggle()
      .optional()
      .describe(
        "Refuses calls, over HTTP and gRPC, without a token that allows them: see " +
          "`stet access create`. Health checks stay open. Unset: calls need no token, and a " +
          "node whose admin API needs one reports INGRESS_OPEN; false says that this is intended.",
      ),
    "mcp-origins": originList()
      .optional()
      .describe(
        "The origins of the web pages that may use MCP tools, such as https://app.example.com. " +
          "The node refuses a request to /stet.mcp with any other Origin header, with status " +
          "403. Clients outside browsers send none.",
      ),
    "request-size-limit": byteSize()
      .optional()
      .describe(
        "Largest body of a call; the node refuses larger ones with status 413. Never above " +
          "networking.message-size-limit, which is also the default.",
      ),
    transport: choice(["own", "node"])
      .default("own")
      .describe(
        "Which HTTP/2 server answers clients: own is that of Stet, and faster; node is that of " +
          "Node. Try node if a client or proxy has problems with own.",
      ),
    "http2-max-concurrent-streams": integer({ min: 1 })
      .default(200)
      .describe(
        "Requests that a client may have open on one HTTP/2 connection. Raise it for clients " +
          "that wait for many results over few connections.",
      ),
    "dial-in-secret": secret()
      .optional()
      .describe(
        "Secret with which handlers that no node can reach dial in (`stet connect`). A process " +
          "that knows it can receive the calls of any service. Off when unset.",
      ),
    "dial-in-from-loopback": toggle()
      .default(false)
      .describe("Lets processes on this machine dial in without the secret, for development."),
    "ingestion-api": z
      .strictObject({
        disable: toggle()
          .default(false)
          .describe(
            "Refuses the stream in which integrations of Restate push records " +
              "(IngestionSvc/Ingest). Calls over gRPC and stet.ingress.v1.Ingress stay.",
          ),
      })
      .prefault({}),
    "kafka-clusters": kafkaClustersSetting()
      .optional()
      .describe(
        "Kafka clusters for subscriptions and events; give all nodes the same. Those of " +
          "`stet kafka-clusters create` need no restart.",
      ),
    "contracts-dir": text()
      .optional()
      .describe(
        "Folder with contracts for gRPC: a descriptor set for each service, named like " +
          "Greeter.binpb. The node registers them when it starts, and when a file changes.",
      ),
    "shutdown-delay": duration()
      .optional()
      .describe(
        "How long a stopping node still accepts connections, until load balancers notice. When " +
          "unset, it is 0s for a single node, 1s in a cluster, and 7s if the node gets regular " +
          "health checks. Raise it if your load balancer needs longer to remove a server: a " +
          "minute with the defaults of AWS.",
      ),
  })
  .prefault({});
