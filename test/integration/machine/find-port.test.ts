import { expect, test } from "vitest";
import { findFreePorts } from "#fixtures/free-ports";
import { checkOrPickPorts } from "#node/supervisor/find-port";

function check(ingress: object, streams: object) {
  const on = (listener: object) => ({
    listener: { listenMode: "tcp", host: "127.0.0.1", port: 0, ...listener },
  });
  return checkOrPickPorts({ ingress: on(ingress), streams: on(streams), node: on({}) } as never);
}

test("the streams port may differ from the ingress in its number or its host", async () => {
  const [port, other] = await findFreePorts(2);

  expect(await check({ port }, { port: other })).toMatchObject({ streamsPort: other });
  expect(await check({ port, host: "0.0.0.0" }, { port })).toMatchObject({ streamsPort: port });
  await expect(check({ port }, { port })).rejects.toThrow("has the address of the ingress");
});

test("ports without TCP share no address, and a port of 0 is picked", async () => {
  const unix = { listenMode: "unix", port: 8_080 };

  const { ingressPort, streamsPort, nodePort } = await check(unix, unix);

  expect([ingressPort, streamsPort, nodePort > 0]).toEqual([8_080, 8_080, true]);
});
