// A web app answers in place of its mount. The first three responses are those of Django 5.2.
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, expect, test } from "vitest";
import { TestServer } from "#libraries/testing/index";
import { runCommand } from "../../unit/cli/operator/fake-cluster.ts";

interface Refusal {
  readonly status: number;
  readonly type?: string;
  /** The request's path follows it. */
  readonly location?: string;
  readonly body?: string;
}

const page = (title: string) =>
  `\n<!doctype html>\n<html lang="en">\n<head>\n  <title>${title}</title>\n</head>\n<body>\n` +
  `  <h1>${title}</h1><p></p>\n</body>\n</html>\n`;
const DEBUG_TEXT =
  "DisallowedHost at /api/stet/discover\nInvalid HTTP_HOST header: 'localhost:8000'.\n\n" +
  "Request Method: GET\nDjango Version: 5.2\n";
const handlers = { send: async () => {} };
const options = { retryPolicy: { maxAttempts: 1, onMaxAttempts: "pause" } } as const;
const services = [restate.service({ name: "Mail", handlers, options })];
const mount = restate.createEndpointHandler({ services, logger: () => {} });
let refusal: Refusal | undefined;
const app = createServer((request, response) => {
  if (refusal === undefined) return mount(request, response);
  const { status, type = "text/html", location, body } = refusal;
  if (location !== undefined) response.setHeader("location", location + request.url);
  response.writeHead(status, { "content-type": `${type}; charset=utf-8` }).end(body);
});
let server: TestServer;
let address: string;

async function stet(words: string): Promise<string> {
  const variables = { RESTATE_ADMIN_URL: server.adminAPIBaseUrl() };
  const { printed, noted } = await runCommand(`${words} --yes`, { variables });
  return (printed + noted).replace(/\s+/g, " ");
}

beforeAll(async () => {
  const other = restate.service({ name: "Other", handlers });
  server = await TestServer.start({ services: [other], logger: () => {} });
  await once(app.listen(0, "127.0.0.1"), "listening");
  address = `http://127.0.0.1:${(app.address() as AddressInfo).port}/api/stet --use-http1.1`;
  await stet(`deployments register ${address}`);
});

afterAll(async () => {
  await server.stop();
  app.close();
});

test.each<[string, string, Refusal]>([
  ["a refused host", "ALLOWED_HOSTS", { status: 400, body: page("Bad Request (400)") }],
  ["that in debug mode", "ALLOWED_HOSTS", { status: 400, type: "text/plain", body: DEBUG_TEXT }],
  ["HTTPS only", "SECURE_REDIRECT_EXEMPT", { status: 301, location: "https://shop.test" }],
  ["a sign-in", "sign-in", { status: 302, location: "/accounts/login/?next=" }],
  ["another host's", "sign-in", { status: 307, location: "https://a:secret@id.test/?secret&to=" }],
  ["a password", "sign-in", { status: 401, body: page("401 Authorization Required") }],
  ["a form", "sign-in", { status: 200, body: page("Welcome") }],
])("for %s, a registration, a check and an attempt name %s", async (_, remedy, response) => {
  refusal = response;

  const [id] = /inv_\w+/.exec(await stet("call Mail/send --send")) ?? [];
  const describe = () => stet(`invocations describe ${id}`);
  await expect.poll(describe).toContain(remedy);
  const registered = await stet(`deployments register ${address} --force`);
  const checked = await stet(`replay --deployment ${address}`);

  expect([registered, checked]).toEqual(Array(2).fill(expect.stringContaining(remedy)));
  expect(registered + checked + (await describe())).not.toMatch(
    /<\/|Start it|secret|Django Version/,
  );
});
