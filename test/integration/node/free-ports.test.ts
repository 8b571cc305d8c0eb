// Two files of tests run at once, each in a process of its own, and start servers in both.
import { execFile } from "node:child_process";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, test } from "vitest";

const FIXTURE = fileURLToPath(import.meta.resolve("#fixtures/free-ports"));
const PROCESSES = 8;
const SCRIPT = `
  import { findFreePorts } from ${JSON.stringify(FIXTURE)};
  const found = await Promise.all(Array.from({ length: 20 }, () => findFreePorts(3)));
  console.log(JSON.stringify(found.flat()));
  await new Promise((resolve) => process.stdin.once("end", resolve).resume());
`;

test("processes that run at the same time are given different ports", async () => {
  const run = promisify(execFile);
  const running = Array.from({ length: PROCESSES }, () =>
    run(process.execPath, ["--input-type=module", "--eval", SCRIPT]),
  );
  const said = running.map(
    ({ child }) => new Promise<string>((resolve) => child.stdout?.once("data", resolve)),
  );

  const ports = (await Promise.all(said)).flatMap((each) => JSON.parse(each) as number[]);
  for (const { child } of running) child.stdin?.end();
  await Promise.all(running);

  expect(ports).toHaveLength(PROCESSES * 60);
  expect(new Set(ports).size).toBe(ports.length);
});
