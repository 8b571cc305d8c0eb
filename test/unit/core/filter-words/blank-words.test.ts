import { expect, test } from "vitest";
import { findBlankWordProblem } from "#core/filter-words/blank-words";

test.each([
  ['""', "A word"],
  ["service:", '"service:"'],
  ['error:a," "', '"error:"'],
  ["-service:a,,b", '"-service:"'],
  ['a -service:" "', '"-service:"'],
])("the filter %s would select too much", (filter, word) => {
  expect(findBlankWordProblem(filter)?.split(" has an empty value")[0]).toBe(word);
});

test.each(["a", "error:*", "service:a,,b", 'service:""', "-service:a", '-key:""', '"open'])(
  "no empty value widens the filter %s",
  (filter) => {
    expect(findBlankWordProblem(filter)).toBeUndefined();
  },
);
