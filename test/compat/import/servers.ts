/** The original with the examples registered, and an empty Stet. Both have default settings. */
import { expect } from "vitest";
import { NodeProcess, type Target } from "#fixtures/node-process";
import { StetProcess } from "#fixtures/stet-process";
import { ask } from "./customers.ts";
import { Effects, serveExamples } from "./examples.ts";

export class Servers {
  readonly effects = new Effects();
  readonly #closers: (() => unknown)[] = [];
  source!: NodeProcess;
  target!: NodeProcess;

  async start(): Promise<void> {
    const start = async (target: Target) => {
      const node = await NodeProcess.start({ target });
      this.#closers.push(() => node.dispose());
      return node;
    };
    // In turn: if one failed while the other was starting, `close` would miss that one.
    this.source = await start("original");
    this.target = await start("stet");
    const { uri, close } = await serveExamples(this.effects);
    this.#closers.push(close);
    await ask("POST", `${this.source.admin}/deployments`, { uri });
  }

  stet(...words: readonly string[]): StetProcess {
    const { folder } = this.source;
    const started = new StetProcess([...words, "--admin", this.target.admin], { folder });
    this.#closers.push(() => started.end("SIGKILL"));
    return started;
  }

  import(...flags: readonly string[]): StetProcess {
    return this.stet("import", "--from", this.source.admin, ...flags);
  }

  async close(): Promise<void> {
    for (const close of this.#closers.toReversed()) await close();
  }
}

export async function expectEnd(command: StetProcess, exitCode: number): Promise<string> {
  expect(await command.whenEnded(), command.output).toBe(exitCode);
  return command.output;
}
