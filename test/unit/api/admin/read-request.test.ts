import { Readable } from "node:stream";
import { expect, test } from "vitest";
import type { AdminError } from "#api/admin/admin-error";
import { BodyBudget } from "#api/admin/body-size";
import { ALL_ROUTES } from "#api/admin/index";
import { readRequest } from "#api/admin/read-request";
import { assertPresent } from "#base/assert";
import type { HttpRequest } from "#platform/listener/http-server";

const LONG = "x".repeat(2_000);
const BODY = Buffer.from(JSON.stringify({ token: LONG, query: LONG }));
const SIGN_IN = "/stet/access/session";

/** Sends so many requests at once, and notes each outcome when it is there. */
function post(path: string, count: number, outcomes: string[]): Promise<unknown> {
  const found = ALL_ROUTES.find((each) => each.method === "POST" && each.path === path);
  const route = assertPresent(found, "the route exists");
  const headers = { "content-type": "application/json" };
  const sent = Array.from({ length: count }, () => {
    const request = Object.assign(Readable.from([BODY]), { headers }) as unknown as HttpRequest;
    return readRequest(request, route, { search: "", hold: new BodyBudget(0).hold() }).then(
      () => outcomes.push(path),
      ({ code }: AdminError) => outcomes.push(code),
    );
  });
  return Promise.all(sent);
}

test.each([
  [SIGN_IN, 100],
  ["/query", 1_000],
])("of the requests for %s, %i wait for a turn and the others are refused", async (path, most) => {
  const outcomes: string[] = [];

  await post(path, most + 50, outcomes);

  // One of them may have its turn at once.
  const refusedCount = outcomes.filter((each) => each === "TOO_MANY_REQUESTS").length;
  expect([49, 50]).toContain(refusedCount);
  await post(path, 1, outcomes);
  expect(outcomes.at(-1)).toBe(path);
});

test("a query does not wait for all the strangers that came before it", async () => {
  const outcomes: string[] = [];

  await Promise.all([post(SIGN_IN, 50, outcomes), post("/query", 1, outcomes)]);

  expect(outcomes.filter((each) => each === SIGN_IN)).toHaveLength(50);
  expect(outcomes.indexOf("/query")).toBeLessThan(3);
});

test("a header tells why a field is invalid, within a bound", async () => {
  const found = ALL_ROUTES.find(
    (each) => each.method === "PATCH" && each.path === "/services/{service}",
  );
  const refusalOf = async (value: string) => {
    const body = Buffer.from(JSON.stringify({ inactivity_timeout: value }));
    const headers = { "content-type": "application/json" };
    const request = Object.assign(Readable.from([body]), { headers }) as unknown as HttpRequest;
    const options = { search: "", hold: new BodyBudget(0).hold() };
    const read = readRequest(request, assertPresent(found, "the route exists"), options);
    const error = (await read.catch((cause) => cause)) as AdminError;
    return { message: error.message, header: error.headers["stet-error-details"] ?? "" };
  };

  const { message, header } = await refusalOf("bald €");

  expect(message.split("inactivity_timeout: ")[1]).toBe(new URLSearchParams(header).get("reason"));
  expect((await refusalOf(`\ud800${"€".repeat(5_000)}`)).header).toMatch(/^[!-~]{1,3000}$/);
});
