import { expect, test } from "vitest";
import { clientOf, ID, ingressFor, PUBLIC } from "../guards/support.ts";

test.each([
  ["GET", "scope/acme/status", 200],
  ["POST", "scope/acme/status", 405],
  ["GET", "scope/beta/status", 404],
  ["POST", "scope/acme/cancel", 202],
  ["GET", "scope/acme/cancel", 405],
  ["POST", "scope/beta/cancel", 404],
  ["GET", "status/acme/status", 400],
  ["POST", "cancel", 202],
  ["GET", "cancel", 405],
  ["GET", "status", 200],
])("%s /restate/%s with the id of a call of acme gives %i", async (method, path, status) => {
  const partitions = clientOf({ kind: "accepted" }, { target: { ...PUBLIC, scope: "acme" } });
  const { ingress } = ingressFor({}, { partitions });

  expect((await ingress.send(method, `/restate/${path}/${ID}`)).status).toBe(status);
});

test("health names the limit of a request, and only the services of its client", async () => {
  const { ingress } = ingressFor({ limits: { services: ["Obj"] } });

  const { text, headers } = await ingress.send("GET", "/restate/health");

  expect([text, headers.get("stet-request-size-limit")]).toEqual(['{"services":["Obj"]}', "1000"]);
});
