import { once } from "node:events";
import { createServer, type RequestListener, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { afterEach, expect, test } from "vitest";
import { askedFor, startHttpProxy } from "#fixtures/http-proxy";
import { ProxyRules } from "#platform/outbound/index";
import { createProviderFetch } from "#security/oidc/provider-fetch";
import { DIRECT } from "./support.ts";

let server: Server | undefined;

afterEach(() => {
  server?.closeAllConnections();
  server?.close();
});

async function serve(answer: RequestListener): Promise<string> {
  server = createServer(answer).listen(0, "127.0.0.1");
  await once(server, "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test("a provider whose firewall refuses nameless programs answers", async () => {
  const url = await serve(({ headers }, response) => {
    response.writeHead(headers["user-agent"] === undefined ? 403 : 200).end();
  });

  expect((await createProviderFetch(DIRECT)(url)).status).toBe(200);
});

test("an answer without an end is given up", async () => {
  const url = await serve((_request, response) => {
    const timer = setInterval(() => response.write(Buffer.alloc(256 * 1024)), 1);
    response.on("close", () => clearInterval(timer));
  });

  await expect(createProviderFetch(DIRECT)(url)).rejects.toThrow("more than 1048576 bytes");
});

test.each([
  ["does not answer", () => undefined],
  ["does not end its answer", (_request, response) => void response.write("{")],
] as readonly [string, RequestListener][])("a provider that %s is given up", async (_, answer) => {
  const url = await serve(answer);

  await expect(createProviderFetch(DIRECT, 100)(url)).rejects.toThrow(
    "has not answered within 0.1 s",
  );
});

test("a provider is reached through the proxy of this machine", async () => {
  const url = await serve((request, response) => void request.pipe(response));
  const proxy = await startHttpProxy(() => Number(new URL(url).port));
  const proxies = new ProxyRules({ http: proxy.url });
  const fetch = createProviderFetch({ ...DIRECT, proxies });

  const answer = await fetch("http://login.test/token", { method: "POST", body: "a=b" });

  expect(await answer.text()).toBe("a=b");
  expect(proxy.asked).toEqual([askedFor("POST http://login.test/token")]);
  proxy.close();
});
