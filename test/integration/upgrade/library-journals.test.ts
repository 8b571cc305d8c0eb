// Calls that a released library has begun go on with today's library, on today's node.
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { fixtureNames } from "../../simulation/stored-data/fixture.ts";
import type { LibraryFacts } from "../../simulation/stored-data/libraries/record-libraries.ts";
import { LANGUAGES, serveChapters } from "../../simulation/stored-data/libraries/serve-chapters.ts";
import { unpackDirectory } from "../../simulation/stored-data/packed-directory.ts";
import { ServerProcess } from "../../simulation/stored-data/server-process.ts";

const FIXTURES = join(import.meta.dirname, "../../simulation/stored-data/fixtures");
/** By then the recorded retries are due, and no link has expired. */
const LATER_MS = 2 * 3_600_000;

/** A step that has run during the recording returns "then", and any other "now". */
const RESULTS = {
  steps: ["plain then", "paid then", "failed with 402", "failed with 429", 960],
  parallel: [0, 1, 2].map((index) => `first ${index} then, second then`),
  retries: ["run 3 then", "failed with 500", "slow then"],
  streams: ["answer then", "other then", ["hello", "then"], ["then"]],
  links: ["Approve", "paid", "late"],
  list: [1],
  cancelled: ["failed with 409", "clean up then"],
  "in-retry": ["busy now", "beside then"],
  "in-approval": ["Approve", "Approve"],
  "in-step": ["in-step.step now", "beside then"],
  "at-permit": ["before then", "behind now"],
  "fan-out": ["item 0 then", "bad item", "item 4 then"],
  "in-fan-out": ["item 0 then", "bad item", "in-fan-out.2 now", "in-fan-out.3 now", "item 4 now"],
};

const recorded = fixtureNames().filter((name) =>
  existsSync(join(FIXTURES, name, "libraries.json.gz")),
);

describe.each(recorded)("the libraries' journals of %s", (name) => {
  const read = (file: string) => readFileSync(join(FIXTURES, name, file));
  const facts: LibraryFacts = JSON.parse(read("library-facts.json").toString());
  const directory = mkdtempSync(join(tmpdir(), "stet-libraries-"));
  const deployments = new DisposableStack();
  let server: ServerProcess;

  beforeAll(async () => {
    unpackDirectory(read("libraries.json.gz"), directory);
    const clockMs = facts.recordedAtMs + LATER_MS;
    server = await ServerProcess.start(directory, { clockMs, keepsStreams: true });
    for (const language of LANGUAGES) {
      const { deploymentId, openLink } = facts.languages[language];
      const { url } = deployments.use(await serveChapters(language, "now"));
      await server.manage("PATCH", `deployments/${deploymentId}`, { uri: url });
      await server.call(openLink);
    }
  });

  afterAll(async () => {
    await server?.kill();
    deployments.dispose();
    rmSync(directory, { recursive: true, force: true });
  });

  describe.each(LANGUAGES)("in %s", (language) => {
    const calls = Object.entries(facts.languages[language].calls);

    test.each(calls)("the chapter %s ends with its recorded results", async (chapter, call) => {
      await server.call(`restate/awakeables/${call.awakeable}/resolve`, true);

      const results = await server.get(`restate/invocation/${call.id}/attach`);

      expect(results).toEqual(RESULTS[chapter as keyof typeof RESULTS]);
    });
  });
});
