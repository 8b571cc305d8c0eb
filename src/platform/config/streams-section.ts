import { z } from "zod";
import { byteSize, duration, integer } from "./leaf.ts";

const MEBIBYTE = 1024 * 1024;
const DAY_MS = 24 * 60 * 60_000;

/** `[streams]`: messages from handlers to browsers. */
export const streamsSection = z
  .strictObject({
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

export function toStreams(values: z.output<typeof streamsSection>) {
  return {
    appendBytesMax: values["max-append-size"],
    bounds: {
      bytesMax: values["max-stream-size"],
      producersMax: values["max-producers"],
      retentionMs: Math.ceil(values.retention),
    },
  };
}
