// Jobs send their mails outside steps, as those from a queue do. The tests count the mails.
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { TestServer } from "#libraries/testing/index";
import { runCommand } from "../../unit/cli/operator/fake-cluster.ts";
import { replayWith, rowsOf, serve } from "./recording.ts";

const mails: string[] = [];
const nothing = async () => {};
const MAIL = restate.service({
  name: "Mail",
  handlers: {
    receipt: async () => void mails.push("receipt"),
    invoice: async (context: restate.Context) => {
      context.genericSend({
        service: "Mail",
        method: "invoice_onFailure",
        parameter: new Uint8Array(),
      });
      mails.push("invoice");
    },
    bounce: async () => {
      mails.push("bounce");
      throw new restate.TerminalError("no such address");
    },
    stuck: async () => {
      mails.push("stuck");
      throw new restate.RetryableError("busy", { retryAfter: { hours: 1 } });
    },
    invoice_onFailure: nothing,
    nothing,
  },
});
let server: TestServer;

const stet = (words: string) =>
  runCommand(`${words} --yes`, { variables: { RESTATE_ADMIN_URL: server.adminAPIBaseUrl() } });

beforeAll(async () => {
  server = await TestServer.start({ services: [MAIL], logger: () => {} });
  for (const job of ["receipt", "invoice", "bounce", "stuck"])
    await stet(`call Mail/${job} --send`);
  await server.time.settle();
  // The cancellation is an entry of the journal, and no step.
  await stet("invocations cancel Mail/stuck");
  await server.time.settle();
});

beforeEach(() => void mails.splice(0));
afterAll(() => server.stop());

test("an unfinished call without a step needs its handler, and a completed call does not", async () => {
  const query = "SELECT journal_size FROM sys_invocation WHERE status <> 'completed'";
  const emptied = restate.service({ name: "Mail", handlers: { nothing } });

  expect(await rowsOf(server)(query)).toEqual([{ journal_size: 2 }]);
  expect(await replayWith(server, [emptied])).toMatchObject({
    unstarted: 1,
    failures: 1,
    handlers: [{ handler: "Mail/stuck" }],
  });
});

test.each([
  ["replay --deployment URL", []],
  ["replay --deployment URL --replaces OLD", []],
  ["deployments register URL --require-replay --dry-run", []],
  ["replay --deployment URL --completed", ["invoice"]],
  ["replay --deployment URL --replaces OLD --completed", ["invoice"]],
])("stet %s repeats the mails %j, and says what runs", async (words, repeated) => {
  const [old] = await rowsOf(server)<{ id: string }>("SELECT id FROM sys_deployment");

  const { exitCode, noted } = await serve([MAIL], (uri) =>
    stet(words.replace("URL", uri).replace("OLD", old?.id ?? "")),
  );

  expect([exitCode, mails]).toEqual([0, repeated]);
  expect(noted).toContain("the code outside steps runs again");
});
