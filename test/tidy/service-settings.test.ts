// What a maintainer edits for a new setting of services: `abort_timeout` stands for all of them.
import { expect, test } from "vitest";
import { readSources } from "./source-files.ts";

const SPELLINGS = /\babort(?:Timeout(?:Ms)?|[-_]timeout)\b/;
/** What the setting does, and what is said of an attempt that it ends. */
const EFFECT = /^src\/(?:runtime\/invoker|core\/errors)\//;

test("a setting of services is named in three files, and where it takes effect", () => {
  const files = readSources("cluster", "src").filter(({ text }) => SPELLINGS.test(text));
  const places = files.map(({ path }) => path).filter((path) => !EFFECT.test(path));

  expect(places.toSorted()).toEqual([
    "src/core/model/services/service-settings.ts",
    // This lists the SDK's options, one of which has that name, to warn of unknown ones.
    "src/libraries/handlers/sdk-definition.ts",
    "src/platform/config/configuration.ts",
    "src/platform/config/invoker-section.ts",
  ]);
});
