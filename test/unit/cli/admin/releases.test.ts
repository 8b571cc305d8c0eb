import { expect, onTestFinished, test } from "vitest";
import { startAdmin } from "./fake-admin.ts";

test("the list names only the first services of a release", async () => {
  const services = Array.from({ length: 100 }, (_, at) => `Service${at}`);
  const releases = [{ state: "promoted", history: [], services }];
  const admin = await startAdmin({ "GET /stet/releases": { releases } });
  onTestFinished(admin.close);

  expect((await admin.run("releases list")).printed).toContain("Service2 and 97 more");
});
