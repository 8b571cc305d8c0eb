import * as restate from "@restatedev/restate-sdk";
import { expect, onTestFinished, test } from "vitest";
import { connect } from "#libraries/page/index";
import { TestServer } from "#libraries/testing/index";

const shop = restate.service({
  name: "Shop",
  handlers: {
    fail: (_: restate.Context): Promise<void> => Promise.reject(new Error("no stock")),
    wait: async (context: restate.Context) => await context.awakeable().promise,
  },
  options: { retryPolicy: { maxAttempts: 1, onMaxAttempts: "pause" } },
});

test("health counts the calls that a policy has paused, also after a restart", async () => {
  const server = await TestServer.start({ services: [shop], logger: () => undefined });
  onTestFinished(() => server.stop());
  const operate = async (verb: string, { invocationId }: { readonly invocationId: string }) => {
    const url = `${server.adminAPIBaseUrl()}/invocations/${invocationId}/${verb}`;
    expect((await fetch(url, { method: "PATCH" })).ok).toBe(true);
  };
  const notices = () =>
    expect.poll(async () => {
      const response = await fetch(`${server.adminAPIBaseUrl()}/stet/cluster`);
      return JSON.stringify(((await response.json()) as { notices?: unknown }).notices ?? []);
    });
  const { send } = connect({ url: server.baseUrl() }).service<typeof shop>("Shop");
  await operate("pause", await send.wait());
  const [first, second] = [await send.fail(), await send.fail()];
  await notices().toMatch(/policies have paused invocations[^"]*2 on N1/);

  await server.restart();
  await operate("kill", first);
  await notices().toContain("1 on N1");

  await operate("kill", second);
  await notices().not.toContain("policies have paused");
});
