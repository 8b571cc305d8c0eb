/** What invocations show while they wait for their turn. */

import { deepEqual, equal, ok } from "node:assert/strict";

import { CheckList } from "../support/check.ts";
import { manifest, service } from "../support/mock.ts";
import { until } from "../support/wait.ts";

const list = new CheckList("invocations");

/** Checks of this topic. */
export const waitingChecks = list.checks;

const TWO_AT_A_TIME = {
  settings: { RESTATE_WORKER__INVOKER__CONCURRENT_INVOCATIONS_LIMIT: "2" },
};

list.addWith(
  "WT-1",
  "more invocations than a node may run at a time are pending",
  { slow: true },
  async (context) => {
    await context.fixture.dedicated("two at a time", TWO_AT_A_TIME, async (server) => {
      const name = context.unique("Busy");
      const released = Promise.withResolvers<void>();
      const script = async (attempt: { finish(text: string): void }) => {
        await released.promise;
        attempt.finish("done");
      };
      await context.deploy(manifest([service(name, ["h"])]), { [`${name}/h`]: script }, server);
      const sends = Array.from({ length: 8 }, () => server.sendCall(`${name}/h`));
      const ids = await Promise.all(sends);
      const query =
        "SELECT i.status, s.status AS stored, COUNT(*) AS count FROM sys_invocation i " +
        "JOIN sys_invocation_status s ON s.id = i.id " +
        `WHERE i.target_service_name = '${name}' GROUP BY i.status, s.status ORDER BY i.status`;

      const rows = await until("two run", async () => {
        const found = await server.sql(query);
        return found.some(({ status, count }) => status === "running" && count === 2) && found;
      });

      deepEqual(rows, [
        { status: "pending", stored: "inboxed", count: 6 },
        { status: "running", stored: "invoked", count: 2 },
      ]);
      released.resolve();
      for (const id of ids) equal((await server.attach(id)).expect(200).text, "done");
    });
  },
);

list.add("WT-2", "everybody was in a queue, if only for a moment", async (context) => {
  const call = { service: "Basic", handler: "echo", input: 1 };
  const { id: caller } = (await context.server.call("Basic/call", call)).expect(200);
  const delayed = await context.server.sendCall("Basic/echo?delay=1h", 1);
  const query = `SELECT inboxed_at FROM sys_invocation WHERE invoked_by_id = '${caller}'`;

  const [called] = await context.server.sql(query);
  const rows = [await context.server.row(caller), called, await context.server.row(delayed)];

  deepEqual(
    rows.map((row) => row?.["inboxed_at"] !== undefined),
    [true, true, false],
  );
  ok(String(rows[0]?.["inboxed_at"]) >= String(rows[0]?.["created_at"]));
  await context.server.operate(delayed, "kill");
});
