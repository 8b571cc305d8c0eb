/** A simulated cluster with backups, whose handler does with streams what a test tells it. */
import { decodeJson } from "#base/json-bytes";
import {
  type InvocationId,
  parseStreamAddress,
  type StreamAddress,
  type StreamOffset,
  type StreamWrite,
} from "#core/model/index";
import type { StreamReadMode } from "#core/state-machine/streams/read-page";
import { appendOf, valuesIn } from "#fixtures/stream-commands";
import type { StreamService } from "#runtime/streams/stream-service";
import { BackedUpBank, type BankOptions } from "../nodes/backed-up-bank.ts";
import { type Handler, type SimAttempt, TerminalError } from "../nodes/sim-attempt.ts";
import { writerIn } from "./stream-client.ts";

/**
 * A handler of `stet.streams` with its key and parameter. `step` writes the cluster's `words` into
 * a draft of the last writer, which `commit` names; `sleep` takes milliseconds.
 */
export type Line = readonly [handler: string, key: string, parameter?: unknown];

const addressOf = (key: string) => parseStreamAddress(key) as StreamAddress;

export class ScriptedCluster {
  bank!: BackedUpBank;
  /** What the next run of a step writes. */
  words: readonly string[] = [];
  readonly #handlers = new Map<string, Handler>([
    ["Program/run", (attempt, lines) => this.#run(attempt, lines as Line[])],
    ["Confined/run", (attempt, lines) => this.#run(attempt, lines as Line[])],
  ]);

  static async start(more: Partial<BankOptions> = {}): Promise<ScriptedCluster> {
    const cluster = new ScriptedCluster();
    const settings = { partitionCount: 3, digestIntervalMs: 0, concurrentAttemptsMax: 1_000 };
    const backup = { intervalMs: undefined, archiveIntervalMs: undefined };
    const options = { seed: 1, machines: 1, settings, backup, handlers: cluster.#handlers };
    cluster.bank = await BackedUpBank.start({ ...options, ...more });
    return cluster;
  }

  /** A copy from the latest backup. */
  async restored(wish: Parameters<BackedUpBank["restored"]>[0] = {}): Promise<ScriptedCluster> {
    const copy = new ScriptedCluster();
    copy.bank = await this.bank.restored(
      { restoreBackup: "latest", ...wish },
      { handlers: copy.#handlers },
    );
    return copy;
  }

  get streams(): StreamService {
    return this.bank.cluster.servers[0]?.run?.node?.streams as StreamService;
  }

  write(key: string, write: StreamWrite) {
    return this.bank.world.settle(this.streams.write(addressOf(key), write));
  }

  page(key: string, view: StreamReadMode = "all", from: StreamOffset | "start" = "start") {
    const read = { address: addressOf(key), from, view, bytesMax: 2 ** 20, waitMs: 0 };
    return this.bank.world.settle(this.streams.read(read));
  }

  /** The messages, or the code of the refusal. */
  async values(...read: Parameters<ScriptedCluster["page"]>): Promise<unknown[] | string> {
    const page = await this.page(...read);
    return page.kind === "page" ? valuesIn(page.chunks) : page.code;
  }

  /** Starts the handler, and lets it run for a second. */
  async send(...lines: readonly Line[]): Promise<InvocationId> {
    const { bank } = this;
    const call = { name: "Program/run", input: lines, idempotencyKey: `${bank.world.nowMs}` };
    const { id } = await bank.world.settle(bank.caller().invoke(call, "send"));
    await bank.world.runFor(1_000);
    return id;
  }

  /** What each line has returned; for a failure, its status. */
  async resultOf(id: InvocationId): Promise<unknown[]> {
    const result = await this.bank.world.settle(this.bank.caller().resultOf(id, "attach"), 200_000);
    return result?.kind === "success" ? decodeJson(result.value) : [result];
  }

  async run(...lines: readonly Line[]): Promise<unknown[]> {
    return this.resultOf(await this.send(...lines));
  }

  async #run(attempt: SimAttempt, lines: readonly Line[]): Promise<unknown[]> {
    const results: unknown[] = [];
    const last = (name: string) =>
      results[lines.slice(0, results.length).findLastIndex(([each]) => each === name)];
    for (const [handler, key, given] of lines) {
      // Only a sleep suspends, so a test knows when the journal is replayed.
      attempt.isPatient = handler !== "sleep";
      const parameter = handler === "commit" ? { draft: last("step") } : given;
      if (handler === "step") {
        results.push(await attempt.run("step", () => this.#step(key, writerIn(last("open")))));
        continue;
      }
      const awaited =
        handler === "sleep"
          ? await attempt.sleep(given as number)
          : await attempt.call({ service: "stet.streams", handler, key }, parameter);
      results.push(await attempt.value(awaited).catch(statusOf));
    }
    return results;
  }

  async #step(key: string, writer: string): Promise<string | undefined> {
    const begun = await this.streams.write(addressOf(key), { kind: "begin", writer });
    if (begun.kind === "refused") throw new TerminalError(409, begun.message);
    await this.streams.write(addressOf(key), appendOf(this.words, { draft: begun.draft }));
    return begun.draft;
  }
}

function statusOf(error: unknown): number {
  if (error instanceof TerminalError) return error.code;
  throw error;
}
