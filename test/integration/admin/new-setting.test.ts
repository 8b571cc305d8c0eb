// A setting of services is a row of a table: one of each type goes all the way without more code.
import { expect, test } from "vitest";
import { SERVICE_SETTINGS } from "#core/model/index";

const ROWS = [
  { key: "isUrgent", type: "boolean", name: "urgent", manifestName: "urgent" },
  { key: "weight", type: "count", name: "weight", manifestName: "weight" },
  { key: "order", type: "word", name: "order", manifestName: "order", words: ["old", "new"] },
].map((row) => ({ ...row, description: "of a later release", hasMaximum: false }));

test("deployments and operators set it, and the API shows it", async () => {
  (SERVICE_SETTINGS as unknown[]).push(...ROWS);
  // Routes take the table when they are loaded.
  const { manifestOf, startAdmin } = await import("./admin-harness.ts");
  const admin = await startAdmin();
  const said = { urgent: true, weight: 3, order: "old" };
  const handlers = [{ name: "h", weight: 4 }];
  admin.manifests["/"] = manifestOf([{ name: "S", ty: "SERVICE", handlers, ...said }]);
  await admin.call("POST", "/deployments", { uri: "http://127.0.0.1:9080" });
  const registered = await admin.call("GET", "/services/S");
  const changes = { urgent: false, weight: 0, order: "new" };
  const changed = await admin.call("PATCH", "/services/S", changes);
  const refused = [{ urgent: 1 }, { weight: -1 }, { order: "other" }].map((body) => {
    return admin.call("PATCH", "/services/S", body);
  });
  const { json } = await admin.call("GET", "/stet/services/S/settings");
  const statuses = (await Promise.all(refused)).map(({ status }) => status);
  await admin.close();

  expect(registered.json).toMatchObject({ ...said, handlers: [{ weight: 4 }] });
  expect(changed.json).toMatchObject(changes);
  expect(statuses).toEqual([422, 422, 422]);
  expect(json.settings).toContainEqual({
    name: "weight",
    value: 0,
    from: "operator",
    handlers: ["h"],
    can_change: true,
  });
});
