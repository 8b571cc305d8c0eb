/**
 * What newcomers do with a service, in a network of its own: `first-day.ts SOURCE COMMAND`, in the
 * folder of the service. Fails with what is wrong.
 */
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { StetProcess } from "#fixtures/stet-process";

const INGRESS = "http://localhost:8080";
const ADMIN = "http://localhost:9070";
const LOOK_MS = 50;
const [source = "", command = ""] = process.argv.slice(2);

/** As a terminal does it: what it sends reaches all that the command has started. */
const start = (): StetProcess => new StetProcess([], { command: ["sh", "-c", `exec ${command}`] });

/** Runs what `stet dev` shows. */
async function callAsShown({ output }: StetProcess): Promise<void> {
  const shown = /^ {2}(curl .*)$/m.exec(output)?.[1] ?? "";
  const { stdout } = spawnSync("sh", ["-c", shown], { encoding: "utf8" });
  if (!/^"(Hello|Good day) Ada!"$/.test(stdout)) throw new Error(`"${shown}" says: ${stdout}`);
}

/** Sends a call, and waits until it sleeps. Returns what waits for its answer. */
async function callThatSleeps(): Promise<() => Promise<string>> {
  const headers = { "content-type": "application/json", accept: "application/json" };
  const request = { method: "POST", headers, body: '"Ada"' };
  const ask = async (query: string) => {
    const response = await fetch(`${ADMIN}/query`, { ...request, body: JSON.stringify({ query }) });
    return ((await response.json()) as { readonly rows: readonly unknown[] }).rows;
  };
  // The first query starts the query process, which can take longer than the call sleeps.
  await ask("SELECT count(*) FROM sys_journal");
  const sent = await fetch(`${INGRESS}/Greeter/greet/send`, request);
  const { invocationId: id } = (await sent.json()) as { readonly invocationId: string };
  const query = `SELECT 1 FROM sys_journal WHERE id = '${id}' AND entry_type = 'Command: Sleep'`;
  while ((await ask(query)).length === 0) await sleep(LOOK_MS);
  return async () => await (await fetch(`${INGRESS}/restate/invocation/${id}/attach`)).text();
}

/** Edits the service. */
function replace(text: RegExp, other: string): void {
  const before = readFileSync(source, "utf8");
  const after = before.replace(text, other);
  if (after === before) throw new Error(`${source} has no ${text}`);
  writeFileSync(source, after);
}

function expectAnswer(answer: string, expected: RegExp, when: string): void {
  if (!expected.test(answer)) throw new Error(`${when}, a call that slept answers ${answer}`);
}

let development = start();
try {
  await development.whenSaid("curl ");
  await callAsShown(development);

  let answer = await callThatSleeps();
  replace(/ (?=\$?\{name\}!)/, " dear ");
  expectAnswer(await answer(), /dear Ada!/, "after a change of the text");

  answer = await callThatSleeps();
  replace(/"choose"/, '"pick"');
  await development.whenSaid("What to do (RT0016)");
  replace(/"pick"/, '"choose"');
  expectAnswer(await answer(), /dear Ada!/, "after a change of the steps that was undone");

  answer = await callThatSleeps();
  await development.end("SIGKILL");
  development = start();
  await development.whenSaid("Registered");
  expectAnswer(await answer(), /dear Ada!/, "after kill -9 and another start");

  const code = await development.end("SIGINT");
  // Package managers that stand in front of it end as they like.
  if (code !== 0 && command.startsWith("stet ")) throw new Error(`Ctrl-C ends it with ${code}`);
} catch (error) {
  process.stderr.write(`${(error as Error).message}\n\n${development.output}\n`);
  process.exit(1);
}
