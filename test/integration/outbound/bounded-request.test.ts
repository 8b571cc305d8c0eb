import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { sendBoundedRequest } from "#platform/outbound/bounded-request";
import { ProxyRules } from "#platform/outbound/index";

const DIRECT = { proxies: new ProxyRules({}), trustSystem: () => undefined };
const GET = { method: "GET", headers: {}, timeoutMs: 100_000, answerBytesMax: 4 };

/** Answers the first bytes of each connection. */
async function serve(answer: (socket: Socket, asked: string) => void): Promise<URL> {
  const server = createServer((socket) => {
    socket.on("error", () => undefined).once("data", (bytes) => answer(socket, `${bytes}`));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return new URL(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
}

test("a path is sent as it is, and an answer of the largest size is whole", async () => {
  const url = await serve((socket, asked) => {
    socket.end(`HTTP/1.1 404 No\r\npath: ${asked.split(" ")[1]}\r\n\r\nfour`);
  });

  const answer = await sendBoundedRequest({ ...GET, url, path: "/a/../b" }, DIRECT);

  expect(answer).toEqual({ status: 404, headers: { path: "/a/../b" }, body: Buffer.from("four") });
});

test.for([
  ["\r\nfive!", true],
  ["content-length: 4\r\n\r\ntwo", false],
] as const)("the answer %j is incomplete, and has its status", async ([rest, isTooLarge]) => {
  const url = await serve((socket) => socket.end(`HTTP/1.1 200 OK\r\n${rest}`));

  const sending = sendBoundedRequest({ ...GET, url }, DIRECT);

  await expect(sending).rejects.toMatchObject({ isTooLarge, answer: { status: 200 } });
});

test("an answer that switches protocols is none", async () => {
  const head = "HTTP/1.1 101 Go\r\nconnection: upgrade\r\nupgrade: other\r\n\r\n";
  const url = await serve((socket) => socket.write(head));

  const sending = sendBoundedRequest({ ...GET, url, timesSilenceOnly: true }, DIRECT);

  await expect(sending).rejects.toThrow("without an answer");
});

test.for([false, true])(
  "a proxy that opens no tunnel is given up (%s)",
  async (timesSilenceOnly) => {
    const tunnels: Socket[] = [];
    const proxy = await serve((socket) => tunnels.push(socket));
    const way = { ...DIRECT, proxies: new ProxyRules({ https: proxy.href }) };
    const request = { ...GET, url: new URL("https://far.test"), timeoutMs: 100, timesSilenceOnly };

    await expect(sendBoundedRequest(request, way)).rejects.toThrow(/within 0.1 s|timed out/);

    await expect.poll(() => tunnels.every(({ closed }) => closed)).toBe(true);
  },
);
