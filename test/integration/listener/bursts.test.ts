// Method: real connections wait in the kernel's queues, and the test counts turns, not time.
import { once } from "node:events";
import { connect, Server, type Socket } from "node:net";
import process from "node:process";
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { Listener } from "#platform/listener/listener";
import { skipWhen } from "../../fixtures/skip.ts";

const BURST = 300;
const ON_LINUX = skipWhen(process.platform !== "linux", "only Linux lets sockets share a port");

async function listen(port: number, reusePort = false) {
  const http1 = { accept: (socket: Socket) => void socket.end("served") };
  const listener = new Listener({ port: "ingress", servers: { http1, http2: http1 } });
  onTestFinished(() => listener.close());
  const bound = await listener.listen({ host: "127.0.0.1", port, reusePort });
  return { listener, port: "port" in bound ? bound.port : 0 };
}

test.for([false, true])(
  "a burst of connections takes few turns, if the port is shared: %s",
  ON_LINUX,
  async (isShared) => {
    const { listener, port } = await listen(0, isShared);
    const clients = Array.from({ length: BURST }, () => connect(port, "127.0.0.1"));
    onTestFinished(() => {
      for (const client of clients) client.destroy();
    });

    let turns = 0;
    for (; listener.counts.open < BURST; turns++) await nextTurn();

    expect(turns).toBeLessThan(BURST / 4);
  },
);

test("a second node cannot join the sockets of the first", async () => {
  const { port } = await listen(0);

  await expect(listen(port)).rejects.toMatchObject({ code: "EADDRINUSE" });
});

test("a closed listener frees its port", async () => {
  const { listener, port } = await listen(0);

  await listener.close();

  expect((await listen(port)).port).toBe(port);
});

test.for(["reusePort", "path"])("a node listens where a sandbox forbids %s", async (option) => {
  const { listen: original } = Server.prototype;
  using _ = vi.spyOn(Server.prototype, "listen").mockImplementation(function (where) {
    if (!where[option]) return original.call(this, where);
    const error = Object.assign(new Error("operation not supported"), { code: "ENOTSUP" });
    process.nextTick(() => this.emit("error", error));
    return this;
  });

  const { port } = await listen(0);

  expect(String(await once(connect(port, "127.0.0.1").end("GET / HTTP/1.1"), "data"))).toBe(
    "served",
  );
  await expect(listen(port)).rejects.toMatchObject({ code: "EADDRINUSE" });
});
