// What the node does for a handler that waits for several things at once, with the real SDK.
import { setTimeout as sleep } from "node:timers/promises";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { InvocationView } from "#core/api-types/views";
import * as stet from "#libraries/handlers/index";
import { TestServer } from "#libraries/testing/index";
import { askAdmin } from "../../compat/kafka/admin-calls.ts";
import { runCommand } from "../../unit/cli/operator/fake-cluster.ts";

const INACTIVITY_MS = 200;

const plain = restate.service({
  name: "Plain",
  handlers: {
    wait: async (context: restate.Context) => {
      await Promise.all([context.sleep({ days: 1 }), context.awakeable().promise]);
    },
  },
  options: { retryPolicy: { initialInterval: { hours: 1 }, maxInterval: { hours: 1 } } },
});

const link = Promise.withResolvers<string>();
const approved = Promise.withResolvers<string>();
let starts = 0;

const beside = stet.service({
  name: "Beside",
  scope: "none",
  options: { inactivityTimeout: INACTIVITY_MS },
  handlers: {
    // The first step ends only after the approval has reached the attempt in which it runs.
    work: async (context) => {
      const long = context.step("long", () => {
        starts++;
        return approved.promise;
      });
      const approve = async () => {
        const choice = await context.approval({
          title: "Go on?",
          choices: ["Yes"],
          timeout: { days: 1 },
          send: ({ links }) => link.resolve(links.Yes),
        });
        await context.step("after", () => approved.resolve(`${choice}`));
      };
      return (await Promise.all([long, approve()]))[0];
    },
  },
});

let server: TestServer;

beforeAll(async () => {
  server = await TestServer.start({ services: [plain, beside], logger: () => undefined });
});
afterAll(() => server.stop());

test("an answer through a link reaches a handler whose step outlasts the inactivity timeout", async () => {
  const result = fetch(`${server.baseUrl()}/Beside/work`, { method: "POST" });
  const url = await link.promise;
  await sleep(3 * INACTIVITY_MS);

  const answer = await fetch(url, { method: "POST" });

  expect([answer.ok, await (await result).json(), starts]).toEqual([true, "Yes", 1]);
});

test("console and terminal say what to write in place of Promise.all with the plain SDK", async () => {
  const { invocationId: id } = await server.ingress.serviceSendClient(plain).wait();
  const failure = async () =>
    (await askAdmin<InvocationView>(server.adminAPIBaseUrl(), `GET /stet/invocations/${id}`))
      .failure;
  const advice = /RestatePromise\.all.*stet-library/;

  await expect.poll(failure).toMatchObject({
    message: expect.stringContaining("awaitNext already pending"),
    advice: expect.stringMatching(advice),
  });

  const variables = { RESTATE_ADMIN_URL: server.adminAPIBaseUrl() };
  const describe = async () =>
    (await runCommand(`invocations describe ${id}`, { variables })).printed;
  await expect.poll(describe).toMatch(advice);
});
