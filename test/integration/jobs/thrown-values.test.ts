// Handlers on the test server throw values that are no errors, such as a provider's body of JSON.
import { expect, onTestFinished, test } from "vitest";
import * as stet from "#libraries/handlers/index";
import { connect } from "#libraries/page/index";
import { TestServer } from "#libraries/testing/index";

const VALUES = {
  "a body with a list as its stack": () => JSON.parse('{"message":"no","stack":["at a"]}'),
  "an object without a prototype": () => Object.create(null),
};
const ROWS = Object.keys(VALUES).flatMap((value) =>
  ["step", "run", "code"].map((place) => ({ value, place })),
);

test.each(ROWS)("$value, thrown in $place, keeps the bound of retry", async ({ value, place }) => {
  let runs = 0;
  const action = () => {
    runs++;
    throw VALUES[value]();
  };
  const go = stet.handler({ retry: { maxAttempts: 3 } }, async (context) =>
    place === "code" ? action() : await context[place]("ask", action),
  );
  const jobs = stet.service({ name: "Jobs", scope: "none", handlers: { go } });
  const server = await TestServer.start({ services: [jobs], logger: () => undefined });
  onTestFinished(() => server.stop());
  const client = connect({ url: server.baseUrl() });

  const sent = await client.service("Jobs").send.go();
  await server.time.advance("2h");

  expect([(await client.invocation(sent).status()).state, runs]).toEqual(["failed", 3]);
});
