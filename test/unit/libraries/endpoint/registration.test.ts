import { expect, onTestFinished, test } from "vitest";
import { register } from "#libraries/endpoint/registration";
import { NO_BODY, Refusal, startAdmin } from "../../cli/admin/fake-admin.ts";

const OTHER = { kind: "unreachable", reason: expect.stringContaining("not as an admin API") };

test.each([
  ["a list of services", { services: [] }, { kind: "registered", isNew: false, services: [] }],
  ["the sign-in page of a proxy", new Refusal(200, "<html>Sign in</html>"), OTHER],
  ["other JSON", { ok: true }, OTHER],
  ["nothing", NO_BODY, OTHER],
])("a registration that gets status 200 and %s", async (_, answer, result) => {
  const admin = await startAdmin({ "POST /deployments": answer });
  onTestFinished(() => admin.close());
  const options = { admin: admin.url, uri: "dial-in://shop", usesHttp1: false };

  const signal = new AbortController().signal;
  expect(await register({ ...options, signal }, false)).toEqual(result);
});
