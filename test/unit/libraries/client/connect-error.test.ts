import { expect, test } from "vitest";
import { isConnectError } from "#libraries/client/connect-error";

test.each([
  [{ code: "UND_ERR_CONNECT_TIMEOUT" }, true],
  [{ code: "ECONNREFUSED", syscall: "connect" }, true],
  [{ code: "UND_ERR_HEADERS_TIMEOUT" }, false],
  [{ code: "ECONNRESET", syscall: "read" }, false],
])("a fetch that has failed with %j has certainly sent nothing: %s", (fields, expected) => {
  const cause = Object.assign(new Error("failed"), fields);

  expect(isConnectError(new TypeError("fetch failed", { cause }))).toBe(expected);
});
