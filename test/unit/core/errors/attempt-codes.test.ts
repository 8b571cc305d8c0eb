import { expect, test } from "vitest";
import { adviceUnlessHandlerError } from "#core/errors/attempt-codes";
import { adviceForAttempt } from "#core/errors/index";

test.each([
  ["RT0012", "unexpected http status code: 302", "sign-in"],
  ["RT0012", "unexpected http status code: 401", "REQUEST_IDENTITY_KEYS"],
  ["RT0012", "unexpected http status code: 404", "path"],
  ["RT0012", "unexpected http status code: 500", "log"],
  ["RT0012", "unexpected message", "Upgrade its SDK"],
  ["RT0023", "service is rate limited, it replied with 503", "REQUEST_IDENTITY_KEYS"],
  ["RT0018", "the service handler Row/fanOut was not found", "list of services"],
])("the advice for %s fits the message %j", (code, message, advice) => {
  expect(adviceForAttempt(code, message)).toContain(advice);
});

test("a handler's own error gets advice only for parallel awaits", () => {
  expect(adviceUnlessHandlerError("RT0007", "status code: 500")).toBeUndefined();
  expect(adviceUnlessHandlerError("RT0007", "awaitNext already pending")).toContain("Promise.all");
});
