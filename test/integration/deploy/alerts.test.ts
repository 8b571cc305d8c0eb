// Prometheus' own tool checks the rules, and runs them on the series of `alerts.promtool.yaml`. It
// is part of Debian's package `prometheus`; PROMTOOL says where else it is.
import { spawnSync } from "node:child_process";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { skipWhen } from "#fixtures/skip";

const PROMTOOL = process.env["PROMTOOL"] ?? "promtool";
const pathOf = (path: string): string => fileURLToPath(new URL(path, import.meta.url));
const isMissing = spawnSync(PROMTOOL, ["--version"]).error !== undefined;
const needsPromtool = skipWhen(isMissing, "promtool is missing (Debian's package prometheus)");

test.each([
  [
    "check",
    "rules",
    pathOf("../../../deploy/monitoring/alerts.yaml"),
    pathOf("../../../deploy/monitoring/condition-alerts.yaml"),
  ],
  ["test", "rules", pathOf("./alerts.promtool.yaml")],
])("promtool %s %s", needsPromtool, (...parameters) => {
  const { status, stdout, stderr } = spawnSync(PROMTOOL, parameters, { encoding: "utf8" });

  expect(status, `${stdout}${stderr}`).toBe(0);
});
