import { expect, test } from "vitest";
import { ALL_ROUTES } from "#api/admin/index";
import { adminOpenApi } from "#api/admin/openapi-document";

test("the event loop turns while the routes are described", async () => {
  let turnCount = 0;
  const count = () => {
    turnCount++;
    next = setImmediate(count);
  };
  let next = setImmediate(count);

  const document = await adminOpenApi(ALL_ROUTES, "1.2.3");
  clearImmediate(next);

  expect(document).toMatchObject({ info: { version: "1.2.3" }, paths: { "/query": { post: {} } } });
  expect(turnCount).toBeGreaterThanOrEqual(ALL_ROUTES.length);
});
