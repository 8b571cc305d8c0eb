// The original never starts where it can reach other hosts. These tests never start it at all: a
// script stands in for it, notes its network, and ends.

import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, readlinkSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { ISOLATION_MARK } from "#fixtures/loopback";
import { skipWhen } from "#fixtures/skip";
import { runProgram, VITEST } from "./run-program.ts";

const hasNamespaces = spawnSync("unshare", ["--net", "--map-root-user", "ip", "link"]).status === 0;
const hasRoutes = hasNamespaces && `${spawnSync("ip", ["route", "list", "default"]).stdout}` !== "";
const NODE = process.execPath;

let folder: string;
const readNotes = () => readFileSync(join(folder, "notes"), "utf8").split("\n").slice(0, -1);

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "stet-oracle-"));
  const bin = join(folder, `@restatedev/restate-server-${process.platform}-${process.arch}/bin`);
  mkdirSync(bin, { recursive: true });
  const script = `#!/bin/sh\nreadlink /proc/self/ns/net >>${folder}/notes\nexit 1\n`;
  writeFileSync(join(bin, "restate-server"), script, { mode: 0o700 });
  writeFileSync(join(folder, "notes"), "");
});

afterEach(() => rmSync(folder, { recursive: true }));

describe(
  "with a network",
  skipWhen(!hasRoutes, "there is no network, or unshare cannot leave it"),
  () => {
    test.each([
      ["conformance", [NODE, "test/compat/conformance/run.ts", "--target", "oracle"]],
      ["cli-compat", [NODE, "test/compat/cli/run.ts"]],
      ["sql-compat", [NODE, "test/compat/sql/run.ts"]],
      ["bench", [NODE, "test/bench/run.ts", "--targets", "oracle"]],
      ["failover-bench", [NODE, "test/faults/failover/run.ts", "--targets", "oracle"]],
      [
        "ordinary",
        [NODE, "test/faults/ordinary/run.ts", "--target", "original", "--only", "wrong-add"],
      ],
      ["import", [...VITEST, "--config", "test/vitest.config.ts", "compat/import/examples"]],
    ])(
      "%s, started without make, starts the original in a network of its own",
      async (_, command) => {
        const { output } = await runProgram(command, { ORACLE_MODULES: folder });

        expect(readNotes(), output).not.toEqual([]);
        expect(readNotes()).not.toContain(readlinkSync("/proc/self/ns/net"));
      },
    );

    test.each([{}, { [ISOLATION_MARK]: "1" }])(
      "a script that does not isolate itself cannot start it, with %j",
      async (variables) => {
        const script = `const { NodeProcess } = await import("#fixtures/node-process");
        await NodeProcess.start({ target: "original", folder: "${folder}" });`;

        const { output } = await runProgram([NODE, "-e", script], {
          ORACLE_MODULES: folder,
          ...variables,
        });

        expect(readNotes()).toEqual([]);
        expect(output).toContain("Call isolateNetwork() first");
      },
    );
  },
);
