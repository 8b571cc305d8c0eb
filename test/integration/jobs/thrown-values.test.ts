// Handlers on the test server throw values that are no errors, such as a provider's body of JSON.
import { expect, onTestFinished, test } from "vitest";
import * as stet from "#libraries/handlers/index";
import { connect } from "#libraries/page/index";
import { TestServer } from "#libraries/testing/index";

const VALUES = {
  "a body with a list as its stack": () => JSON.parse('{"message":"no","stack":["at a"]}'),
  "a body with null as its stack": () => JSON.parse('{"message":"no","stack":null}'),
  "an error with a list as its stack": () => Object.assign(new Error("no"), { stack: ["at a"] }),
  "an object without a prototype": () => Object.create(null),
};
const ROWS = Object.entries(VALUES).flatMap(([value, make]) =>
  ["step", "run", "code", "bounded step", "bounded run"].map((place) => ({ value, make, place })),
);

test.each(ROWS)("$value, thrown in $place, keeps its bound", async ({ make, place }) => {
  let runs = 0;
  const action = () => {
    runs++;
    throw make();
  };
  const isBounded = place.startsWith("bounded");
  const options = isBounded ? { maxRetryAttempts: 3 } : {};
  const handle = async (context: stet.Context<string | undefined>) => {
    if (place.endsWith("step")) await context.step("ask", action, options);
    else if (place.endsWith("run")) await context.run("ask", action, options);
    else action();
  };
  const jobs = stet.service({
    name: "Jobs",
    scope: "none",
    handlers: { go: stet.handler(isBounded ? {} : { retry: { maxAttempts: 3 } }, handle) },
  });
  const server = await TestServer.start({ services: [jobs], logger: () => undefined });
  onTestFinished(() => server.stop());
  const client = connect({ url: server.baseUrl() });

  const sent = await client.service<typeof jobs>("Jobs").send.go();
  await server.time.advance("2h");

  expect([(await client.invocation(sent).status()).state, runs]).toEqual(["failed", 3]);
});
