// Texts that people write, with characters changed, cut or repeated: read or refused by type.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { parseDuration } from "#base/duration";
import { DurationError } from "#base/duration-error";
import { parseAwakeableId, parseInvocationId } from "#core/model/index";
import { mangled, RUNS, readOrRefused } from "#fixtures/mangled";
import { formatByteSize, parseByteSize } from "#platform/config/byte-size";
import { ConfigurationError, loadConfiguration } from "#platform/config/index";
import { ValueError } from "#platform/config/value-error";

const encoder = new TextEncoder();
const decoder = new TextDecoder();

const CONFIGURATION = `
node-name = "n1"
[ingress]
request-size-limit = "64MiB"
[worker.invoker]
inactivity-timeout = "1m 30s"
abort-timeout = "PT10M"
additional-request-headers = { "x-a" = "b" }
[raft]
lease-margin = 0.3
`;

function readConfiguration(text: string): unknown {
  const { notices } = loadConfiguration({
    environment: { STET_NODE_NAME: text.slice(0, 9), STET_INGRESS__REQUEST_SIZE_LIMIT: "1 MiB" },
    configFile: "stet.toml",
    readFile: () => encoder.encode(text),
    hostName: "host",
  });
  return notices;
}

test.each<[string, readonly string[], readonly ErrorType[], (text: string) => unknown]>([
  [
    "duration",
    ["1h 30m", "P1DT0.5S", "2 weeks, 1 day", "01:30:00.5"],
    [DurationError],
    parseDuration,
  ],
  ["size", ["64MiB", "1.5 GiB", "3221225472", "512mb"], [ValueError], checkedSize],
  ["invocation id", ["inv_1gCoI0dQmVKp1nDbzhVsSaCr52SPcCmNIR"], [], parseInvocationId],
  ["awakeable id", ["sign_1BW9iK3bzQVcBtUgVmqYh7wJJeSXDmQw9AAAAEQ"], [], parseAwakeableId],
  ["configuration", [CONFIGURATION], [ConfigurationError], readConfiguration],
])("a mangled %s is read or refused by type", async (_name, samples, refusals, read) => {
  const sources = samples.map((text) => encoder.encode(text));
  await fc.assert(
    fc.property(mangled(sources), (bytes) => {
      readOrRefused(bytes, refusals, (source) => read(decoder.decode(source)));
    }),
    { ...RUNS, numRuns: 500 },
  );
});

type ErrorType = abstract new (...parameters: never[]) => Error;

/** What is printed has to be read as the same size. */
function checkedSize(text: string): number {
  const bytes = parseByteSize(text);
  expect(parseByteSize(formatByteSize(bytes))).toBe(bytes);
  return bytes;
}
