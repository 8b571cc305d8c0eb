import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { type Context, service } from "@restatedev/restate-sdk";
import { runStet } from "../run-stet.ts";
import type { Scenario } from "../scenario.ts";

/** Long enough for the test machine to be there when the mail is due. */
const DELAY = "15s";
const POLL_MS = 100;
/** What is wrongly sent is sent within this time after the right one. */
const GRACE_MS = 2_000;

export const scenario: Scenario = {
  says: "a test machine that restores from production's snapshots harms nobody",
  isComparable: false,
  isQuick: false,
  async run(stage) {
    let mails = 0;
    const mailer = service({
      name: "Mailer",
      handlers: {
        echo: async (_: Context, text: string) => text,
        send: async (context: Context) => {
          await context.run("send", () => {
            mails++;
          });
        },
      },
    });
    const folder = mkdtempSync(join(tmpdir(), "stet-backups-"));
    stage.onClose(() => rmSync(folder, { recursive: true, force: true }));
    const settings = {
      WORKER__SNAPSHOTS__DESTINATION: `file://${folder}`,
      WORKER__SNAPSHOTS__SNAPSHOT_INTERVAL_NUM_RECORDS: "1",
    };
    const production = await stage.node({ name: "production", settings });
    await stage.register(production, await stage.serve(mailer));
    await stage.call(production, `Mailer/send/send?delay=${DELAY}`);
    const exported = await runStet(production, "snapshots", "create");
    stage.check("production exports", exported.exitCode === 0, exported.text);

    const restore = { ...settings, WORKER__SNAPSHOTS__RESTORE: "paused" };
    const machine = await stage.node({ name: "test-machine", settings: restore });
    const refused = await stage.call(machine, "Mailer/echo", "hello");
    const isRefused = refused.status === 503 && refused.text.includes("CLUSTER_PAUSED");
    stage.check("the test machine says that it is paused", isRefused, refused.text);
    const health = await runStet(machine, "cluster", "health");
    const isSaid = health.exitCode !== 0 && health.text.includes("stet cluster resume");
    stage.check("its health says so too, and what to do", isSaid, health.text);
    while (mails === 0) await sleep(POLL_MS);
    await sleep(GRACE_MS);
    stage.check("the mail is sent once", mails === 1, `${mails} times`);

    const released = await runStet(machine, "cluster", "release");
    stage.check("one command releases it", released.exitCode === 0, released.text);
    while (mails === 1) await sleep(POLL_MS);
    const echo = await stage.call(machine, "Mailer/echo", "hello");
    stage.check("it works then", echo.text === '"hello"', echo.text);
    const own = await runStet(machine, "snapshots", "create");
    stage.check("it exports to a folder of its own", own.text.includes("/clusters/"), own.text);
    await stage.call(production, "Mailer/echo", "hello");
    const again = await runStet(production, "snapshots", "create");
    stage.check("production goes on exporting", again.exitCode === 0, again.text);
  },
};
