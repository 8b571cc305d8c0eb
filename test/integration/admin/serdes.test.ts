/** What the original forwards and answers, except that names are encoded. */
import { afterEach, describe, expect, test } from "vitest";
import { type AdminHarness, manifestOf, startAdmin } from "./admin-harness.ts";

let admin: AdminHarness;

async function start(status?: number): Promise<void> {
  const encoder = new TextEncoder();
  const answer = { status: status ?? 0, headers: new Map(), body: encoder.encode('{"a":1}') };
  admin = await startAdmin(status === undefined ? {} : { converted: answer });
  admin.manifests["/base"] = manifestOf([{ name: "S", ty: "SERVICE", handlers: [{ name: "h" }] }]);
  await admin.call("POST", "/deployments", {
    uri: "http://127.0.0.1:9080/base",
    additional_headers: { "X-Key": "k" },
  });
}

afterEach(() => admin.close());

function convert(path: string): Promise<Response> {
  const url = `http://127.0.0.1:${admin.port}/internal/services/${path}`;
  return fetch(url, { method: "POST", body: new Uint8Array([0, 255]) });
}

describe("conversions", () => {
  test.each([
    ["decode", "application/octet-stream", "application/json"],
    ["encode", "application/json", "*/*"],
  ])("%s goes to the deployment", async (direction, contentType, accept) => {
    await start(201);
    const response = await convert(`S/serdes/${direction}/a%20name`);

    expect([response.status, await response.text()]).toEqual([200, '{"a":1}']);
    const posts = admin.posts.map((post) => ({ ...post, body: [...post.body] }));
    expect(posts).toEqual([
      {
        uri: "http://127.0.0.1:9080/base",
        httpVersion: "h2",
        headers: [
          ["content-type", contentType],
          ["accept", accept],
          ["x-restate-serdes-protocol", "v1"],
          ["x-key", "k"],
        ],
        path: `/serdes/S/${direction}/a%20name`,
        body: [0, 255],
      },
    ]);
  });

  test("a name may have slashes, sent as they are or encoded", async () => {
    await start(200);
    const names = ["greet/input", "greet%2Finput"];
    const statuses = [];
    for (const name of names) statuses.push((await convert(`S/serdes/encode/${name}`)).status);

    expect(statuses).toEqual([200, 200]);
    const paths = admin.posts.map(({ path }) => path);
    expect(paths).toEqual(names.map(() => "/serdes/S/encode/greet/input"));
    expect((await convert("S/serdes/encode/")).status).toBe(404);
  });

  test.each([
    "..%2F..%2F..%2Fadmin",
    "a%2F%2E%2E%2Fb",
    "a%2F.",
    "a%2F%2Fb",
    "a//b",
    "..%5C..%5Cadmin",
  ])("the name %s leads to no other path of the deployment", async (name) => {
    await start(200);
    const response = await convert(`S/serdes/encode/${name}`);

    expect([response.status, admin.posts]).toEqual([400, []]);
    expect(await response.text()).toContain("cannot be part of a URL");
  });

  test("a name that is encoded twice stays one segment", async () => {
    await start(200);
    await convert("S/serdes/encode/%252e%252e%252Fa%3Fb%23c");

    expect(admin.posts[0]?.path).toBe("/serdes/S/encode/%252e%252e%252Fa%3Fb%23c");
  });

  test("a deployment that cannot do it is a failure with its answer", async () => {
    await start();
    const response = await convert("S/serdes/decode/x");
    expect([response.status, await response.json()]).toEqual([
      500,
      {
        message: expect.stringMatching(
          /^Internal server error: got status code '404'\. .*SDK.*Body: no such path$/,
        ),
        restate_code: null,
      },
    ]);
  });

  test.each([
    ["nope/serdes/decode/x", 404, "The requested service 'nope' does not exist"],
    ["S/serdes/decode/x?deployment=x", 400, "deployment: bad format"],
    [
      "S/serdes/decode/x?deployment=dp_10y5zISMr3eIau7MyWLc9xf",
      404,
      "The requested deployment 'dp_10y5zISMr3eIau7MyWLc9xf' does not exist",
    ],
    ["S/serdes/other/x", 404, "No route has the path"],
  ])("%s is refused", async (path, status, message) => {
    await start(200);
    const response = await convert(path);
    expect([response.status, await response.text()]).toEqual([
      status,
      expect.stringContaining(message),
    ]);
    expect(admin.posts).toEqual([]);
  });
});
