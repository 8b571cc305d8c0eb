import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Protocol } from "#fixtures/long-journals/deployment";
import { LongJournals } from "#fixtures/long-journals/long-journals";
import type { NodeProcess } from "#fixtures/node-process";
import { peakBytes } from "../../../bench/process-usage.ts";
import { connectBeside } from "../../../compat/conformance/support/serving/connect-beside.ts";
import { DIAL_IN_SECRET } from "../../../compat/conformance/support/serving/served.ts";
import { checkResults, MB, oversizePlan } from "../long-journal-checks.ts";
import type { Scenario } from "../scenario.ts";
import type { Stage } from "../stage.ts";

export const scenario: Scenario = {
  says: "a handler with a journal of 150 MB fails once and ends, over each protocol and encrypted",
  isComparable: false,
  isQuick: false,
  async run(stage) {
    const keyFile = join(stage.folder, "master.key");
    writeFileSync(keyFile, randomBytes(32).toString("base64"));
    const ways: readonly (readonly [string, Protocol | "dial-in", Record<string, string>?])[] = [
      ["HTTP/2", "http2"],
      ["HTTP/2 of Node", "http2", { STET_WORKER__INVOKER__TRANSPORT: "node" }],
      ["HTTP/1.1", "http1"],
      ["gRPC", "grpc"],
      ["dial-in", "dial-in", { INGRESS__DIAL_IN_SECRET: DIAL_IN_SECRET }],
      ["encrypted", "http2", { ENCRYPTION__MASTER_KEY_FILE: keyFile }],
    ];
    for (const [what, protocol, settings = {}] of ways) {
      const node = await stage.node({ settings });
      const journals = new LongJournals(node);
      stage.onClose(() => journals.stop());
      if (protocol === "dial-in") await dialIn(stage, node, await journals.start());
      else await journals.deploy(protocol);
      const { steps, stepBytes } = oversizePlan(stage);
      const stepsAtOnce = protocol === "http1" ? steps / 3 : 1;
      const plan = { steps, stepBytes, stepsAtOnce, failsOnce: true };

      const ids = [await journals.send("running", plan)];

      await checkResults(stage, journals, { what, ids, plan });
      const { failures } = await journals.report();
      stage.check(`${what}: the handler has failed once`, failures === 1, failures);
      stage.note(`${what}: peak`, peakBytes(node.pid) / MB, "MB");
      await Promise.all([journals.stop(), node.dispose()]);
    }
  },
};

async function dialIn(stage: Stage, node: NodeProcess, uri: string): Promise<void> {
  const connector = connectBeside(uri, () => {});
  stage.onClose(() => connector.close());
  await connector.follow(node);
  await stage.register(node, connector.uri);
}
