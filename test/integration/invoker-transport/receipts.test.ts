// Method: requests that want a receipt go to servers that answer, ignore or refuse the header.
import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { createTransport } from "#runtime/invoker/transport/create-transport";

/** Returns a function that makes a request, and resolves with what it has heard in order. */
async function connect(
  onExpect: RequestListener,
  onOther: RequestListener = (_, response) => response.end(),
) {
  const server = createServer(onOther).on("checkContinue", onExpect);
  await once(server.listen(0, "127.0.0.1"), "listening");
  const uri = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const transport = createTransport({ uri, protocol: "http1" });
  onTestFinished(() => transport.close().then(() => void server.close()));
  return ({ isGet = false, wantsReceipt = true } = {}) =>
    new Promise<readonly unknown[]>((resolve) => {
      const heard: unknown[] = [];
      const onReceived = wantsReceipt ? () => heard.push("receipt") : undefined;
      const stream = transport.open(
        { method: isGet ? "GET" : "POST", path: "/", headers: [], onReceived },
        {
          onHead: (status) => heard.push(status),
          onData: () => undefined,
          onEnd: () => resolve(heard),
          onError: ({ code }) => resolve([...heard, code]),
        },
      );
      if (!isGet) stream.write(Uint8Array.of(1));
      stream.end();
    });
}

test("a server that ignores the header gets the body all the same", async () => {
  const ask = await connect((request, response) =>
    request.resume().on("end", () => response.end()),
  );

  expect(await ask()).toEqual([200]);
});

test("a request that is refused with 417 is sent again without the header", async () => {
  const ask = await connect((_, response) => response.writeHead(417).end());

  expect([await ask(), await ask()]).toEqual([[200], [200]]);
});

test("a proxy that fails on the header in another way fails one request", async () => {
  const ask = await connect((_, response) => response.writeHead(500).end());

  expect([await ask(), await ask(), await ask()]).toEqual([[500], [200], [200]]);
});

test("once the header has worked, an error does not end the receipts", async () => {
  const statuses = [200, 503, 200];
  const ask = await connect((_, response) => {
    response.writeContinue();
    response.writeHead(statuses.shift() ?? 0).end();
  });
  await ask();
  await ask();

  expect(await ask()).toEqual(["receipt", 200]);
});

test.each([
  [{ server: "hypercorn-h11" }, ["receipt", 200]],
  [{ server: "nginx/1.22.1" }, [200]],
  [{ via: "1.1 google" }, [200]],
])("after a response with %j, the next request hears %j", async (headers, heard) => {
  const ask = await connect((_, response) => {
    response.writeContinue();
    response.writeHead(200, headers).end();
  });
  await ask();

  expect(await ask()).toEqual(heard);
});

test("a request with a receipt is not sent again when its kept connection closes", async () => {
  let count = 0;
  const ask = await connect((request, response) => {
    response.writeContinue();
    request.resume().on("end", () => (++count === 2 ? request.socket.end() : response.end()));
  });
  await ask();

  expect(await ask()).toEqual(["receipt", "CONNECTION_LOST"]);
});

test("neither is one that could ask a proxy for no receipt", async () => {
  let count = 0;
  const ask = await connect(
    (_, response) => response.writeHead(200, { server: "nginx" }).end(),
    (request) =>
      request.resume().on("end", () => {
        count++;
        request.socket.end();
      }),
  );
  await ask();

  expect([await ask(), count]).toEqual([["CONNECTION_LOST"], 1]);
});

test.each([
  ["a call whose usual receipt is missing is sent again", true, {}, ["receipt", 200], 3],
  ["so is a GET", false, { isGet: true, wantsReceipt: false }, [200], 3],
  ["a call fails if its peer sends no receipts", false, {}, ["CONNECTION_LOST"], 2],
  ["so does one that asks for none", true, { wantsReceipt: false }, ["CONNECTION_LOST"], 2],
])("if a kept connection closes, %s", async (_, givesReceipts, options, heard, requestCount) => {
  let count = 0;
  const answer: RequestListener = (request, response) => {
    if (++count === 2) return void request.socket.destroy();
    if (givesReceipts && request.headers.expect !== undefined) response.writeContinue();
    request.resume().on("end", () => response.end());
  };
  const ask = await connect(answer, answer);
  await ask({ wantsReceipt: givesReceipts });

  expect([await ask(options), count]).toEqual([heard, requestCount]);
});

test("an idle connection is closed before Gunicorn would close it, after two seconds", async () => {
  const ports: unknown[] = [];
  const answer: RequestListener = (request, response) => {
    ports.push(request.socket.remotePort);
    response.end();
  };
  const ask = await connect(answer, answer);
  await ask({ wantsReceipt: false });

  await sleep(2_000);
  await ask({ wantsReceipt: false });

  expect(new Set(ports).size).toBe(2);
});
