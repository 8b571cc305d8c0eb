import { afterEach, expect, test } from "vitest";
import { type FakeAdmin, startAdmin } from "./fake-admin.ts";

let admin: FakeAdmin;
afterEach(() => admin.close());

test.each([
  "access revoke .. --yes",
  "schedules pause ..",
  "schedules trigger .",
  "services describe ..",
  "kafka-clusters describe .",
  "subscriptions pause ..",
])("%s is refused, and asks for no other path", async (words) => {
  admin = await startAdmin({});

  const { exitCode } = await admin.run(words);

  expect([exitCode, admin.asked]).toEqual([2, []]);
});
