import { z } from "zod";
import { byteSize, choice, decimal, duration, integer, text } from "./leaf.ts";
import { hostPatterns, proxyAddress, proxyExemptions } from "./proxy-leaf.ts";
import { secret, secretHeaders } from "./secret-leaf.ts";

/** The default of `memory-limit`. */
export const INVOKER_MEMORY_BYTES = 1536 * 1024 * 1024;

/** The `[worker.invoker]` section: connections and requests to deployments. */
export const invokerSection = z
  .strictObject({
    transport: choice(["own", "node"])
      .default("own")
      .describe(
        "Which HTTP/2 client calls deployments: own is that of Stet, and faster; node is that " +
          "of Node. Try node if a proxy or deployment has problems with own. It cannot ping a " +
          "worker that shuts down, so only the attempt's timeouts notice if it is lost then.",
      ),
    "inactivity-timeout": duration()
      .default(60_000)
      .describe(
        "How long a handler may send nothing before Stet asks it to suspend; it resumes " +
          "when it gets what it waits for. Raise it for handlers that compute for long " +
          "between two steps, since each suspension runs their code again. 0s asks " +
          "immediately.",
      ),
    "abort-timeout": duration()
      .default(600_000)
      .describe(
        "How long a handler may continue after Stet has asked it to suspend; then Stet ends the " +
          "attempt and retries. Raise it for longer steps that neither stream nor send heartbeats.",
      ),
    "concurrent-invocations-limit": integer({ min: 1 })
      .default(24_000)
      .describe(
        "Number of handlers that this node runs at a time; others queue. Near the limit, " +
          "handlers that only wait are suspended to make room. Lower it to protect deployments.",
      ),
    "message-size-warning": byteSize()
      .default(10_485_760)
      .describe("Size from which a message is worth a warning."),
    "message-size-limit": byteSize()
      .optional()
      .describe(
        "Largest step or result that a deployment may send; a larger one fails the attempt. " +
          "Never above networking.message-size-limit, which is also the default.",
      ),
    "eager-state-size-limit": byteSize()
      .optional()
      .describe(
        "How much state a handler gets when it starts; it reads the rest on demand. Lower it if " +
          "handlers read little of a large state; 0 sends none. The message limit when unset.",
      ),
    "memory-limit": byteSize()
      .default(INVOKER_MEMORY_BYTES)
      .describe(
        "Memory for messages from and to all deployments. When it is used up, attempts fail and " +
          "Stet retries them; raise it if /health reports that. On a machine or in a " +
          "container with less than 2 GiB, the default value shrinks. Any other " +
          "value applies as it is.",
      ),
    "per-invocation-memory-limit": byteSize()
      .optional()
      .describe("Memory for the messages of one invocation."),
    "per-invocation-initial-memory": byteSize()
      .default(32_768)
      .describe("Memory that is reserved before an attempt starts."),
    "max-awaited-future-depth": integer({ min: 1 })
      .default(1_000)
      .describe(
        "How deeply a handler may nest what it waits for (all of any of …); Stet pauses an " +
          "invocation that goes deeper. At most 1000.",
      ),
    "connect-timeout": duration({ min: 1 })
      .default(10_000)
      .describe("How long connecting to a deployment may take before the attempt fails."),
    "http2-keep-alive-interval": duration()
      .default(40_000)
      .describe(
        "How often the node checks an open connection to a deployment. Set it below the idle " +
          "time after which a firewall or load balancer drops connections; 0s checks none.",
      ),
    "http2-keep-alive-timeout": duration()
      .default(20_000)
      .describe(
        "How long a deployment may take to answer such a check; then the node closes the " +
          "connection, and retries its attempts. It waits longer for a process that a step " +
          "seems to block, and for those retries.",
      ),
    "http2-keep-alive-jitter": decimal({ min: 0, max: 1 })
      .default(0.2)
      .describe("Share by which the interval varies."),
    "http2-streams-per-connection-limit": integer({ min: 1 })
      .default(128)
      .describe(
        "Number of handlers that share a connection to a deployment; further ones open another. " +
          "Lower it to spread load over the instances behind a load balancer.",
      ),
    "http2-idle-connection-timeout": duration()
      .default(300_000)
      .describe("How long an unused connection to a deployment stays open; 0s keeps it forever."),
    "http2-max-connection-age": duration()
      .default(40_000)
      .describe(
        "A connection to a deployment takes new calls for at most this long, so that new " +
          "workers behind a balancer get calls. Running calls are not disturbed. It also " +
          "applies to HTTP/1.1; 0s keeps connections.",
      ),
    "http2-initial-stream-window-size": byteSize({ min: 65_535 })
      .default(2_097_152)
      .describe(
        "Bytes that a deployment may send for one attempt before the node has read them. Raise " +
          "it for large results over connections with a high latency.",
      ),
    "http2-initial-connection-window-size": byteSize({ min: 65_535 })
      .default(5_242_880)
      .describe("The same for all attempts that share a connection."),
    "http2-max-frame-size": byteSize({ min: 16_384, max: 16_777_215 })
      .default(16_384)
      .describe("Largest HTTP/2 frame."),
    "http-proxy": proxyAddress()
      .optional()
      .describe(
        "Proxy for deployments with http:// addresses. The node always calls addresses of this " +
          "machine directly.",
      ),
    "https-proxy": proxyAddress()
      .optional()
      .describe("Proxy for deployments with https:// addresses."),
    "no-proxy": proxyExemptions()
      .optional()
      .describe("Deployments that the node calls directly, without the proxy."),
    "allowed-addresses": hostPatterns()
      .default([])
      .describe(
        "Where deployments may be: names, addresses and networks. The node calls nothing else, " +
          "even if it is registered. Empty: anywhere.",
      ),
    "forbidden-addresses": hostPatterns()
      .default([])
      .describe(
        "Where deployments may not be, also if they are in allowed-addresses. The node checks " +
          "the resolved address for every connection. With --production, the default is the " +
          "addresses of the clouds' instance metadata services.",
      ),
    "aws-profile": text()
      .optional()
      .describe(
        "Profile in the files of the AWS tools with which the node calls Lambda functions. When " +
          "unset, the node finds credentials as those tools do.",
      ),
    "aws-assume-role-external-id": secret()
      .optional()
      .describe(
        "External id that the node sends when it assumes the role of a Lambda deployment, if the " +
          "trust policy of the role asks for one.",
      ),
    "request-compression-threshold": byteSize()
      .default(4_194_304)
      .describe(
        "Size from which the node compresses requests to Lambda functions whose SDK supports " +
          "it. It also compresses smaller ones that Lambda would refuse otherwise.",
      ),
    "additional-request-headers": secretHeaders()
      .optional()
      .describe(
        "Headers of every request to a deployment, including discovery, such as the key of a " +
          "gateway. Every deployment gets them, so limit who may register one. A deployment's " +
          "own header of the same name wins. Webhooks do not get them.",
      ),
    "request-identity-private-key-pem-file": text()
      .optional()
      .describe(
        "File with an Ed25519 key in PEM form. The node signs its requests to deployments with " +
          "it, so that they can refuse others. At start, it logs the public key to configure in " +
          "their SDK.",
      ),
    "request-identity-expiration": duration({ min: 1_000 })
      .default(60_000)
      .describe(
        "How long such a signature is valid. Raise it if the clocks of deployments differ by more.",
      ),
  })
  .prefault({});
