import { expect, test } from "vitest";
import { toAdminError } from "#api/admin/error-mapping";
import { ServerError } from "#core/errors/index";

test("a query that took too long is reported as such, and not as a bug", () => {
  const message = "The query took too long";

  expect(toAdminError(new ServerError("QUERY_FAILED", message))).toMatchObject({ message });
  expect(toAdminError(new ServerError("INTERNAL", message))).toBeUndefined();
});
