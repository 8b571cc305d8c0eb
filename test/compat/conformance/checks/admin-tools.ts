/** What the original's web UI and command line read and change beside deployments and services. */

import { deepEqual, equal, match } from "node:assert/strict";
import { createServer, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";

import { CheckList, USUAL_WAY } from "../support/check.ts";
import type { JsonObject } from "../support/http.ts";
import { type Attempt, manifest, object, service } from "../support/mock.ts";
import { fromUtf8 } from "../support/protobuf.ts";

const list = new CheckList("admin API", USUAL_WAY);

/** Checks of this topic. */
export const adminToolChecks = list.checks;

list.add(
  "AP-10a",
  "deployments say what kind they are, answers to POST do not",
  async (context) => {
    const deployment = context.mock(manifest([service(context.unique("Kind"), ["h"])]));
    const created = (await context.server.register(deployment.uri)).expect(201).object();
    const path = `/deployments/${String(created["id"])}`;

    const all = (await context.server.admin.get("/deployments")).object()["deployments"];
    const one = (await context.server.admin.get(path)).object();
    const patched = (await context.server.admin.patch(path, { json: {} })).expect(200).object();

    const listed = (all as JsonObject[]).find(({ id }) => id === created["id"]);
    deepEqual([listed?.["type"], one["type"], patched["type"]], ["http", "http", "http"]);
    equal("type" in created, false);
  },
);

list.add("AP-10b", "chosen state keys are shown, and go with Start", async (context) => {
  const name = context.unique("Chosen");
  const own = { name: "own", eagerStateKeysWhitelist: ["b"] };
  const options = { enableLazyState: true, eagerStateKeysWhitelist: ["a", "none"] };
  const starts: unknown[] = [];
  const script = (attempt: Attempt) => {
    const entries = attempt.start["state_map"] as { key: Uint8Array }[];
    starts.push([entries.map(({ key }) => fromUtf8(key)), attempt.start["partial_state"]]);
    attempt.finish("");
  };
  await context.deploy(manifest([object(name, ["h", own], options)]), {
    [`${name}/h`]: script,
    [`${name}/own`]: script,
  });
  const state = { object_key: "k", new_state: { a: "1", b: "2", c: "3" } };
  (await context.server.admin.post(`/services/${name}/state`, { json: state })).expect(202);

  (await context.server.call(`${name}/k/h`)).expect(200);
  (await context.server.call(`${name}/k/own`)).expect(200);

  deepEqual(starts, [
    [["a"], true],
    [["b"], true],
  ]);
  const shown = (await context.server.admin.get(`/services/${name}`)).object();
  deepEqual(
    [shown["enable_lazy_state"], shown["state_preload_policy"]],
    [true, { Partial: ["a", "none"] }],
  );
  const handlers = shown["handlers"] as JsonObject[];
  const policies = handlers.map((handler) => [handler["name"], handler["state_preload_policy"]]);
  deepEqual(Object.fromEntries(policies), { h: undefined, own: { Partial: ["b"] } });
});

list.add("AP-10c", "many deployments are deleted at once", async (context) => {
  const { id } = await context.deploy(manifest([service(context.unique("Bulk"), ["h"])]));
  const unknown = "dp_10y5zISMr3eIau7MyWLc9xf";
  const remove = (json: JsonObject) =>
    context.server.admin.post("/deployments/bulk-delete", { json });

  const unforced = (await remove({ deployment_ids: [id] })).expect(501);
  const nothing = (await remove({ deployment_ids: [] })).expect(200).object();
  const malformed = (await remove({ deployment_ids: ["x"], force: true })).expect(400);
  const tooMany = { deployment_ids: Array.from({ length: 1001 }, () => unknown), force: true };
  const refused = (await remove(tooMany)).expect(400);
  const removed = (await remove({ deployment_ids: [id, unknown, id], force: true })).expect(200);

  match(unforced.message, /^Graceful deployment deletion \(force=false\) is not yet supported/);
  deepEqual(nothing, { succeeded: [], failed: [] });
  match(malformed.message, /^Invalid request body: .*deployment_ids\[0\]: bad format/);
  equal(refused.message, "Batch size 1001 exceeds maximum allowed size of 1000");
  const error = `The requested deployment '${unknown}' does not exist`;
  deepEqual(removed.object(), {
    succeeded: [id],
    failed: [{ deployment_id: unknown, reason: "not_found", error }],
  });
});

list.add("AP-10d", "there are no Kafka clusters and subscriptions at first", async (context) => {
  const subscriptions = (await context.server.admin.get("/subscriptions")).expect(200);
  const clusters = (await context.server.admin.get("/kafka-clusters")).expect(200);

  deepEqual([subscriptions.object(), clusters.object()], [{ subscriptions: [] }, { clusters: [] }]);
  (await context.server.admin.get("/kafka-clusters/none")).expect(404);
});

list.add(
  "AP-10e",
  "values are converted by the deployment that has the service",
  async (context) => {
    const name = context.unique("Serdes");
    const seen: string[] = [];
    const server = createServer().on("stream", (stream: ServerHttp2Stream, headers) => {
      const path = String(headers[":path"]);
      const type = "application/vnd.restate.endpointmanifest.v4+json";
      if (path === "/discover") {
        stream.respond({ ":status": 200, "content-type": type });
        stream.end(JSON.stringify(manifest([service(name, ["h"])])));
        return;
      }
      const { accept, "content-type": sent, "x-restate-serdes-protocol": protocol } = headers;
      seen.push([headers[":method"], path, sent, accept, protocol].join(" "));
      stream.respond({ ":status": path.endsWith("/known") ? 201 : 404 });
      stream.resume().on("end", () => stream.end("converted"));
    });
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    const { port } = server.address() as AddressInfo;
    const convert = (path: string) =>
      context.server.admin.post(`/internal/services/${path}`, { body: "value" });

    try {
      (await context.server.register(`http://127.0.0.1:${port}`)).expect(201);
      const decoded = (await convert(`${name}/serdes/decode/known`)).expect(200);
      const encoded = (await convert(`${name}/serdes/encode/known`)).expect(200);
      const failed = (await convert(`${name}/serdes/decode/unknown`)).expect(500);
      (await convert("Nope/serdes/decode/known")).expect(404);
      (await context.server.admin.get(`/internal/services/${name}/serdes/decode/known`)).expect(
        405,
      );

      deepEqual([decoded.text, encoded.text], ["converted", "converted"]);
      match(failed.message, /^Internal server error: got status code '404'/);
      deepEqual(seen.slice(0, 2), [
        `POST /serdes/${name}/decode/known application/octet-stream application/json v1`,
        `POST /serdes/${name}/encode/known application/json */* v1`,
      ]);
    } finally {
      server.close();
    }
  },
);
