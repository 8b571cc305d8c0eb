import { z } from "zod";
import { baseUrl } from "./base-url.ts";
import { byteSize, duration, integer } from "./leaf.ts";
import { bindAddress } from "./listener-section.ts";

const MEBIBYTE = 1024 * 1024;
const DAY_MS = 24 * 60 * 60_000;

/** `[streams]`: messages from handlers to browsers. */
export const streamsSection = z
  .strictObject({
    "bind-address": bindAddress
      .optional()
      .describe(
        "Interface and port that serve only streams and signed links, and always ask for a " +
          "token: the port to publish. It has the TLS of the ingress. Off when unset.",
      ),
    "advertised-address": baseUrl
      .optional()
      .describe(
        "URL under which people and pages reach streams and signed links. Handlers get it in " +
          "the url of each link. When unset, it is the address of the ingress.",
      ),
    "max-readers": integer({ min: 1 })
      .default(20_000)
      .describe("Clients that read streams at each node; it refuses more with status 429."),
    "long-poll-timeout": duration({ min: 100, max: 10 * 60_000 })
      .default(20_000)
      .describe("How long a long poll waits for an append. Keep it below the timeouts of proxies."),
    "max-append-size": byteSize({ min: 1024, max: 16 * MEBIBYTE })
      .default(MEBIBYTE)
      .describe("Size of one append to a stream."),
    "max-stream-size": byteSize({ min: 1024 })
      .default(1024 * MEBIBYTE)
      .describe("Size of the messages that one stream keeps. Beyond it, appends are refused."),
    "max-producers": integer({ min: 1, max: 10_000 })
      .default(1_000)
      .describe("Producer ids that one stream, or one draft, remembers."),
    retention: duration({ min: 1_000, max: 36_600 * DAY_MS })
      .default(7 * DAY_MS)
      .describe("How long a stream without an expiry of its own is kept after its last append."),
  })
  .prefault({});
