import { expect, test } from "vitest";

import { overloadedError } from "#runtime/submit/routing-failure";

test.each(["TOO_MANY_REQUESTS", "PARTITION_OVERLOADED"] as const)(
  "all refusals with %s share one error, and say when to retry",
  (code) => {
    const errors = new Set(Array.from({ length: 100 }, () => overloadedError(code)));

    expect([...errors]).toMatchObject([{ code, status: 429, headers: ["retry-after", "1"] }]);
  },
);
