import { expect, test } from "vitest";
import { parseOptions } from "../../bench/options.ts";

test.each([
  ["--cold --real-work --threads 2", "--threads does not take --cold"],
  ["--cold --real-work --warm-up 2", "--cold does not take --warm-up"],
  ["--nodes 1.5", "--nodes needs a whole number"],
  ["--rounds 0.5", "--rounds needs a whole number"],
  ["--clients 1,2.5", "--clients needs a whole number"],
  ["--threads 1248", "--threads takes at most 64"],
])("the benchmark refuses %s", (line, message) => {
  expect(() => parseOptions(line.split(" "))).toThrow(message);
});
