import { expect, test } from "vitest";
import { consolePortOf, openConsoleCookie, sealConsoleCookie } from "#security/auth/console-cookie";

function headersOf(secret: string) {
  const { value, key } = sealConsoleCookie(secret, "9070");
  return { cookie: `stet-token-80=other; stet-token-9070=${value}`, "stet-console": key };
}

test("both halves together give the secret and the port", () => {
  const headers = headersOf("s");

  expect([openConsoleCookie(headers), consolePortOf(headers)]).toEqual(["s", "9070"]);
  expect(consolePortOf({})).toBeUndefined();
});

test.each([
  ["no cookie", { cookie: undefined }],
  ["no key", { "stet-console": undefined }],
  [
    "no key, and a cookie for no port",
    { "stet-console": undefined, cookie: `stet-token-undefined=${"a".repeat(40)}` },
  ],
  ["another sign-in's key", { "stet-console": headersOf("s")["stet-console"] }],
  ["only another cookie", { cookie: "a=b" }],
  ["a truncated cookie", { cookie: "stet-token-9070=abcd" }],
  ["an empty secret", headersOf("")],
])("a request with %s has no secret", (_, change) => {
  expect(openConsoleCookie({ ...headersOf("s"), ...change })).toBeUndefined();
});
