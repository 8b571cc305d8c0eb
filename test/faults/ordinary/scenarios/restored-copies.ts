import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { findFreePorts } from "#fixtures/free-ports";
import { NodeProcess } from "#fixtures/node-process";
import { runStet } from "../run-stet.ts";
import type { Scenario } from "../scenario.ts";

const POLL_MS = 500;
const NODES = 3;

export const scenario: Scenario = {
  says: "a cluster that is restored with two durable copies has them, and survives a loss",
  isComparable: false,
  isQuick: false,
  async run(stage) {
    const folder = mkdtempSync(join(tmpdir(), "stet-backups-"));
    stage.onClose(() => rmSync(folder, { recursive: true, force: true }));
    const settings = { WORKER__SNAPSHOTS__DESTINATION: `file://${folder}` };
    const uri = await stage.handlers();
    const former = await stage.node({ name: "former", settings });
    await stage.register(former, uri);
    await stage.call(former, "Tally/ada/add", 41);
    const exported = await runStet(former, "snapshots", "create");
    stage.check("there is a backup", exported.exitCode === 0, exported.text);
    await former.end();

    const ports = await findFreePorts(3 * NODES);
    const addresses = Array.from(
      { length: NODES },
      (_, i) => `http://127.0.0.1:${ports[3 * i + 2]}`,
    );
    const start = async (i: number) => {
      const node = await NodeProcess.start({
        name: `node-${i + 1}`,
        ports: ports.slice(3 * i, 3 * i + 3),
        startsUnready: true,
        settings: {
          ...settings,
          // One node restores, and the others join it.
          ...(i === 0 ? { WORKER__SNAPSHOTS__RESTORE: "new-cluster" } : {}),
          AUTO_PROVISION: "false",
          METADATA_CLIENT__ADDRESSES: JSON.stringify(addresses),
        },
      });
      stage.onClose(() => node.dispose());
      return node;
    };
    const first = await start(0);
    const provision = () => runStet(first, "cluster", "provision", "--replication", "2", "--yes");
    let created = await provision();
    while (created.text.includes("No node answers")) {
      await sleep(POLL_MS);
      created = await provision();
    }
    stage.check("it is provisioned from the backup", created.exitCode === 0, created.text);
    const others = [await start(1), await start(2)];
    await Promise.all([first, ...others].map((node) => node.whenReady()));

    const config = await runStet(first, "config", "get");
    stage.check("two durable copies are the setting", /\b2\b/.test(config.text), config.text);
    while ((await runStet(first, "cluster", "health")).exitCode !== 0) await sleep(POLL_MS);
    await first.end("SIGKILL");
    const [second] = others as [NodeProcess, NodeProcess];
    const answer = await stage.call(second, "Tally/ada/add", 1);
    stage.check("the state outlives the node that restored it", answer.text === "42", answer);
  },
};
