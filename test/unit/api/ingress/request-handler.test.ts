import { expect, test } from "vitest";
import type { ServerExchange } from "#platform/listener/server-exchange";
import { ANSWERS_BYTES_MAX, Harness } from "./support.ts";

test("an answer that is still being made is in flight, and reaches browsers", async () => {
  const harness = new Harness({
    route: () => ({
      status: 200,
      headers: ["content-type", "text/plain"],
      async *parts() {
        yield Buffer.from("a");
      },
    }),
  });
  const sent = Promise.withResolvers<void>();
  const begun = Promise.withResolvers<Parameters<ServerExchange["stream"]>[0]>();

  void harness.send("GET", "/a/b", {
    headers: ["origin", "http://page"],
    stream: (response) => {
      begun.resolve(response);
      return sent.promise;
    },
  });
  const { headers } = await begun.promise;

  expect(headers).toEqual(
    expect.arrayContaining(["content-type", "access-control-allow-origin", "http://page"]),
  );
  expect(harness.handler.inFlight).toBe(1);
  sent.reject(new Error("cut"));
  await expect.poll(() => harness.handler.inFlight).toBe(0);
});

test("handlers that dial in take no place of callers, and find one when there is none", async () => {
  const harness = new Harness({
    concurrentRequestsMax: 1,
    route: () => ({ status: 200, headers: [], async *parts() {} }),
  });
  const streamed: string[] = [];
  const open = (target: string): void => {
    const stream = (): Promise<void> => {
      streamed.push(target);
      return new Promise(() => {});
    };
    void harness.send("POST", target, { stream });
  };

  open("/stet.deployment.v1.DialIn/Serve");
  open("/Greeter/greet");
  open("/stet.deployment.v1.DialIn/Follow");
  const refused = await harness.send("POST", "/Greeter/greet");

  expect(streamed).toEqual([
    "/stet.deployment.v1.DialIn/Serve",
    "/Greeter/greet",
    "/stet.deployment.v1.DialIn/Follow",
  ]);
  expect(refused.status).toBe(429);
  expect(harness.handler.inFlight).toBe(1);
});

test("results that callers leave unread do not keep out handlers that dial in", async () => {
  const harness = new Harness({ route: () => ({ status: 200, headers: [], body: Buffer.of() }) });
  harness.answers.hold(ANSWERS_BYTES_MAX + 1);

  const piece = await harness.send("POST", "/stet.deployment.v1.DialIn/Continue");
  const call = await harness.send("POST", "/Greeter/greet");

  expect([piece.status, call.status]).toEqual([200, 429]);
});
