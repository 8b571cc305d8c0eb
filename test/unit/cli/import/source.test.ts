import { expect, onTestFinished, test } from "vitest";
import type { ImportCommandRun } from "#cli/import/import-command";
import { fetchResultFromIngress } from "#cli/import/read-retained";
import { RestateClient } from "#cli/import/source";
import { local } from "#fixtures/partition-commands";
import { startAdmin } from "../admin/fake-admin.ts";

async function start(given: object = {}) {
  const server = await startAdmin({ "GET /": "Please sign in" });
  onTestFinished(server.close);
  const options = { from: server.url, connectTimeout: "1m", requestTimeout: "1m", ...given };
  return { server, run: { options, environment: { variables: {} } } as ImportCommandRun };
}

test("the page of another server does not pass for a result", async () => {
  const { server, run } = await start();

  const result = fetchResultFromIngress(new RestateClient(run, server.url), local("done"));

  await expect(result).rejects.toThrow("without the header x-restate-id");
});

test("credentials go only to the addresses that the user has named, and are not shown", async () => {
  const { server, run } = await start({ fromToken: "secret\r\n" });

  for (const path of ["", "/advertised"]) await new RestateClient(run, server.url + path).call("/");

  expect(server.asked.map((each) => each.authorization)).toEqual(["Bearer secret", undefined]);
  expect(new RestateClient(run, server.url.replace("//", "//me:secret@")).url).toBe(server.url);
});
