// URLs in the forms that psql takes, and that providers and frameworks print. No host is contacted.
import { expect, test } from "vitest";
import { parseOutboxSettings } from "#connectors/postgres-outbox/outbox-settings";

const BASE = "postgresql://ann:hunter2@pg.test/books";
const STORED = "postgres://ann@pg.test:5432/books?table=stet_outbox";

function read(source: string) {
  const { source: stored, options, notes } = parseOutboxSettings({ source, options: {} });
  // What is stored is read again at each start.
  expect(parseOutboxSettings({ source: stored, options })).toMatchObject({
    ...{ source: stored, options, notes: [] },
  });
  return { stored, options, notes };
}

test.each([
  ["postgres://pg.test/books?user=ann&password=hunter2", STORED, "hunter2"],
  ["postgres://?host=pg.test&dbname=books&user=ann&password=a@b+c#d", STORED, "a@b+c#d"],
  ["jdbc:postgresql://pg.test:5432/books?user=ann&password=a+b%2B", STORED, "a b+"],
  ["postgres://bob:x@other.test:1/y?user=ann&host=pg.test&port=5432&dbname=books", STORED, "x"],
  ["postgres://ann:a#b?c:d@e@pg.test/books\n", STORED, "a#b?c:d@e"],
  ["postgres://ann:x@pg.test", "postgres://ann@pg.test:5432/ann?table=stet_outbox", "x"],
  [
    "postgres://ann@srv:x@pg.test/a%20b",
    "postgres://ann%40srv@pg.test:5432/a%20b?table=stet_outbox",
    "x",
  ],
  [
    "postgres://ann:x@/b?host=::1,h&port=1,2",
    "postgres://ann@[::1]:1,h:2/b?table=stet_outbox",
    "x",
  ],
  ["postgres://ann:x@[::1],h:7/b", "postgres://ann@[::1]:5432,h:7/b?table=stet_outbox", "x"],
  [`${BASE}?schema=sales`, STORED.replace("=", "=sales."), "hunter2"],
  [`${BASE}?currentSchema=sales&table=t`, STORED.replace("stet_outbox", "sales.t"), "hunter2"],
])("%j is stored as %s", (source, stored, password) => {
  expect(read(source)).toEqual({
    stored,
    options: { password, sslmode: "verify-full" },
    notes: [],
  });
});

test.each([
  ["channel_binding=require&sslmode=require", { channel_binding: "require", sslmode: "require" }],
  ["options=endpoint%3Dep-1", { options: "endpoint=ep-1" }],
  ["connect_timeout=15&ApplicationName=x", { connect_timeout: "15", application_name: "x" }],
  ["sslrootcert=system&target_session_attrs=read-write", {}],
  ["ssl=true", { sslmode: "require" }],
  ["sslmode=no-verify", { sslmode: "require" }],
  ["sslmode=require&sslaccept=strict", { sslmode: "verify-full" }],
  ["sslmode=verify-full&ssl=true", { sslmode: "verify-full" }],
])("%s gives the options %j", (query, options) => {
  expect(read(`${BASE}?${query}`)).toEqual({
    stored: STORED,
    options: { password: "hunter2", sslmode: "verify-full", ...options },
    notes: [],
  });
});

test("ssl=true checks the certificate where JDBC would", () => {
  expect(read(`jdbc:${BASE}?ssl=true`).options["sslmode"]).toBe("verify-full");
});

test("each parameter without effect is named, and not stored", () => {
  const query = "pgbouncer=true&pool_timeout=0&supa=x&gssencmode=disable&target_session_attrs=any";

  expect(read(`${BASE}?${query}`)).toEqual({
    ...read(BASE),
    notes: [...new URLSearchParams(query).keys()].map((name) => expect.stringContaining(name)),
  });
});

test.each([
  [`${BASE}?gssencmode=require`, "no GSSAPI"],
  [`${BASE}?sslcrl=revoked.pem`, "revoked certificates"],
  [`${BASE}?sslidentity=client.p12`, "PEM texts"],
  [`${BASE}?target_session_attrs=standby`, "needs the primary"],
  [`${BASE}?channel_binding=required`, "must be one of"],
  [`${BASE}?require_auth=md5,!none`, "require_auth must"],
  [`${BASE}?ssl=true&sslmode=disable`, "both on and off"],
  [`${BASE}?ssl=true&sslmode=requir`, "sslmode must"],
  [`${BASE}?sslmod=require`, "no option 'sslmod'"],
  [`${BASE}?constructor=1`, "no option"],
  [`${BASE}?connect_timeout=1s`, "whole seconds"],
  [`${BASE}?options=a%00b`, "character zero"],
  [`${BASE}?host=/run/postgresql`, "Unix socket"],
  [`${BASE}?port=1,2`, "one for each host"],
  [`${BASE}?port=70000`, "must have the form"],
  ["postgres://pg.test/books", "name a user"],
  ["postgres://ann:1/hunter2@pg.test", "percent-encoded"],
  ["postgres://ann:a@b/c?hunter2@pg.test/books", "no such option"],
  ["postgres://ann:a@b?hunter2=c@pg.test/books", "no such option"],
  ["postgres://pg.test/books?user=ann&password=a&hunter2", "no such option"],
  ["postgres://ann@pg.test/books&password=hunter2", "must have the form"],
  ["postgres://ann@pg.test/books;password=hunter2", "must have the form"],
  ["postgres://ann@pg.test/books?password=hunter2%ab", "percent-encoded"],
  [`${BASE}?currentSchema=sales,public`, "one schema"],
  ["postgres://ann:hunter2%@pg.test/books", "percent-encoded"],
])("%s is refused without its password: %s", (source, reason) => {
  expect(() => read(source)).toThrow(reason);
  expect(() => read(source)).not.toThrow("hunter2");
});
