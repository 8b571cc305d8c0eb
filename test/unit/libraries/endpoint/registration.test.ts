import { expect, onTestFinished, test } from "vitest";
import { ConnectRegistrar } from "#libraries/endpoint/connect-registrar";
import { registerDeployment } from "#libraries/endpoint/registration";
import { type Answers, NO_BODY, Refusal, startAdmin } from "../../cli/admin/fake-admin.ts";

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
  expect(await registerDeployment({ ...options, signal }, false)).toEqual(result);
});

/** Starts the registrar of `stet connect --name shop --force` with a token. */
async function startRegistrar(answers: Answers, release?: object) {
  const admin = await startAdmin(answers);
  const stop = new AbortController();
  onTestFinished(() => {
    stop.abort();
    admin.close();
  });
  const said: string[] = [];
  const print = (line: string) => void said.push(line);
  const options = { admin: admin.url, token: "stet_1", name: "shop", release, print, warn: print };
  const refusal = await new ConnectRegistrar(
    { ...options, isForced: true, isBreakingAllowed: false, signal: stop.signal },
    { areAvailable: true, served: new Map(), onChange: () => {} },
  ).start();
  const writes = admin.asked.filter(({ text }) => text !== "" && !text.includes('"dry_run":true'));
  return { refusal, said: said.join("\n"), writes, asked: admin.asked };
}

test("a node without releases registers handlers, but not those that ask for a share", async () => {
  const answers = {
    "GET /deployments": { deployments: [] },
    "POST /deployments": { services: [] },
  };

  expect(await startRegistrar(answers)).toMatchObject({ refusal: undefined, writes: [{}] });
  expect(await startRegistrar(answers, { percent: 5 })).toMatchObject({
    refusal: expect.stringContaining("no gradual releases"),
    writes: [],
  });
});

test.each([
  ["was promoted", { services: [] }],
  ["ended without a promotion", new Refusal(409, "It has ended", "RELEASE_ENDED")],
])("a canary knows that it %s after the nodes have forgotten its release", async (text, known) => {
  const own = {
    id: "dp_1",
    uri: "dial-in://shop",
    services: [],
    metadata: { started_as: "canary" },
  };
  const answers = {
    "GET /stet/releases": { releases: [] },
    "GET /deployments": { deployments: [own] },
    "GET /services": { services: [] },
    "POST /deployments": known,
  };

  const { asked, ...started } = await startRegistrar(answers, { percent: 5 });

  expect(started).toEqual({ refusal: undefined, said: expect.stringContaining(text), writes: [] });
  expect(new Set(asked.map((each) => each.authorization))).toEqual(new Set(["Bearer stet_1"]));
});
