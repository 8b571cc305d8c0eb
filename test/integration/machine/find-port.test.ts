import { Server } from "node:net";
import process from "node:process";
import { expect, test, vi } from "vitest";
import { findFreePorts } from "#fixtures/free-ports";
import { checkOrPickPorts } from "#node/supervisor/find-port";
import { addressKey } from "#platform/listener/address-lock";
import { Listener } from "#platform/listener/listener";
import { skipWhen } from "../../fixtures/skip.ts";

const ON_LINUX = skipWhen(process.platform !== "linux", "only Linux lets sockets share a port");

async function lock(ingress: object, streams: object, locks: DisposableStack) {
  const on = (listener: object) => ({
    listener: { listenMode: "tcp", host: "127.0.0.1", port: 0, ...listener },
  });
  const configuration = { ingress: on(ingress), streams: on(streams), node: on({}) };
  return await checkOrPickPorts(configuration as never, locks);
}

async function check(ingress: object, streams: object) {
  using locks = new DisposableStack();
  return await lock(ingress, streams, locks);
}

test("the streams port may differ from the ingress in its number or its host", async () => {
  const [port, other] = await findFreePorts(2);

  expect(await check({ port }, { port: other })).toMatchObject({ streamsPort: other });
  expect(await check({ port, host: "0.0.0.0" }, { port })).toMatchObject({ streamsPort: port });
});

test.for([
  ["127.0.0.1", "127.0.0.1"],
  ["::", "0.0.0.0"],
  ["0.0.0.0", "::"],
])("an ingress on %s and a streams port on %s need two numbers", ON_LINUX, async ([one, other]) => {
  const [port] = await findFreePorts(1);

  const checked = check({ port, host: one }, { port, host: other });

  await expect(checked).rejects.toThrow(`${port} for the streams port`);
});

test(
  "no other server gets a port before the machine's nodes have opened it",
  ON_LINUX,
  async () => {
    using locks = new DisposableStack();
    const { ingressPort: port } = await lock({}, {}, locks);
    const http1 = { accept() {} };
    const single = new Listener({ port: "ingress", servers: { http1, http2: http1 } });

    await expect(check({ port }, {})).rejects.toThrow("another process listens there");
    await expect(single.listen({ host: "127.0.0.1", port })).rejects.toThrow("EADDRINUSE");
    await single.close();
  },
);

test("a number that the system picks twice is picked again", ON_LINUX, async () => {
  const [port] = await findFreePorts(1);
  const { listen } = Server.prototype;
  let picks = 0;
  using _ = vi.spyOn(Server.prototype, "listen").mockImplementation(function (where) {
    return listen.call(this, where.port === 0 && picks++ < 2 ? { ...where, port } : where);
  });

  const { ingressPort, streamsPort } = await check({}, {});

  expect([ingressPort === port, streamsPort === port, picks]).toEqual([true, false, 4]);
});

test("ports without TCP share no address, and a port of 0 is picked", async () => {
  const unix = { listenMode: "unix", port: 8_080 };

  const { ingressPort, streamsPort, nodePort } = await check(unix, unix);

  expect([ingressPort, streamsPort, nodePort > 0]).toEqual([8_080, 8_080, true]);
});

test("the machine's ports also differ where a sandbox forbids locks", async () => {
  const [port] = await findFreePorts(1);
  const { listen } = Server.prototype;
  using _ = vi.spyOn(Server.prototype, "listen").mockImplementation(function (where) {
    if (where.path !== undefined) throw Object.assign(new Error("forbidden"), { code: "EACCES" });
    return listen.call(this, where);
  });

  await expect(check({ port }, { port })).rejects.toThrow(`${port} for the streams port`);
});

test("an address of IPv4 has one key, also inside IPv6", () => {
  expect(addressKey("::ffff:127.0.0.1", 80)).toBe(addressKey("127.0.0.1", 80));
});
