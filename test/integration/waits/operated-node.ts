/** A node with default settings and a folder for backups, as operators and clients use it. */
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer, type Http2Server } from "node:http2";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as restate from "@restatedev/restate-sdk";
import { expect } from "vitest";
import type { LimitRuleUsage, LimitUsage } from "#core/api-types/limit-usage";
import { eventually, PATIENCE_MS } from "#fixtures/eventually";
import { NodeProcess } from "#fixtures/node-process";
import { outputOf } from "#fixtures/run-built";

type Services = Parameters<typeof restate.createEndpointHandler>[0]["services"];

/** An answer of the ingress. */
export interface Outcome {
  readonly status: number;
  readonly body: unknown;
}

export class OperatedNode {
  readonly #backups = mkdtempSync(join(tmpdir(), "stet-waits-"));
  readonly #deployments: Http2Server[] = [];
  #process!: NodeProcess;
  /** Commands take turns, so that one process runs them all. */
  #lastCommand: Promise<unknown> = Promise.resolve();

  async start(): Promise<void> {
    const settings = { STET_BACKUP__DESTINATION: `file://${this.#backups}` };
    this.#process = await NodeProcess.start({ settings });
  }

  async dispose(): Promise<void> {
    await this.#process.dispose();
    for (const deployment of this.#deployments) deployment.close();
    rmSync(this.#backups, { recursive: true, force: true });
  }

  async restart(signal: NodeJS.Signals): Promise<void> {
    await this.#process.end(signal);
    this.#process.spawn();
    await this.#process.whenReady();
  }

  /** Makes a backup, loses the node, and restores the backup into a paused cluster. */
  async restorePaused(): Promise<void> {
    await this.stet("backup create --name last");
    await this.#process.dispose();
    const settings = {
      STET_WORKER__SNAPSHOTS__RESTORE: "paused",
      STET_WORKER__SNAPSHOTS__RESTORE_FROM: `file://${this.#backups}`,
      STET_WORKER__SNAPSHOTS__RESTORE_BACKUP: "last",
    };
    this.#process = await NodeProcess.start({ settings });
  }

  /** Runs a command whose words contain no spaces. */
  stet(line: string): Promise<string> {
    const env = { RESTATE_ADMIN_URL: this.#process.admin };
    const run = () => outputOf([...line.split(" "), "--yes"], { env });
    const output = this.#lastCommand.then(run, run);
    this.#lastCommand = output;
    return output;
  }

  /** Serves the services at a new address, and registers it. */
  async register(...services: Services): Promise<void> {
    const server = createServer(restate.createEndpointHandler({ services, logger() {} }));
    this.#deployments.push(server);
    await once(server.listen(0, "127.0.0.1"), "listening");
    const { port } = server.address() as AddressInfo;
    await this.stet(`deployments register http://127.0.0.1:${port}`);
  }

  /** Sends a call in the scope of a tenant, or in none, and resolves with its id. */
  async send(tenant: string | undefined, handler: string, input: unknown): Promise<string> {
    const path = tenant ? `restate/scope/${tenant}/send/${handler}` : `${handler}/send`;
    const response = await fetch(`${this.#process.ingress}/${path}`, {
      method: "POST",
      // With a key, the result is kept for `attach`.
      headers: { "content-type": "application/json", "idempotency-key": crypto.randomUUID() },
      body: JSON.stringify(input),
    });
    const answer = (await response.json()) as { readonly invocationId: string };
    expect(response.status, JSON.stringify(answer)).toBe(202);
    return answer.invocationId;
  }

  /** Rejects with the description of the call if it stands still. */
  async outcomeOf(id: string): Promise<Outcome> {
    const url = `${this.#process.ingress}/restate/invocation/${id}/attach`;
    const response = await fetch(url, { signal: AbortSignal.timeout(PATIENCE_MS) }).catch(
      async (cause: unknown) => {
        const description = await this.stet(`invocations describe ${id}`);
        throw new Error(`A call has not ended:\n${description}`, { cause });
      },
    );
    return { status: response.status, body: await response.json() };
  }

  /** The results of calls that have to succeed. */
  async resultsOf(ids: readonly string[]): Promise<unknown[]> {
    const outcomes = await Promise.all(ids.map((id) => this.outcomeOf(id)));
    expect(outcomes.filter(({ status }) => status !== 200)).toEqual([]);
    return outcomes.map(({ body }) => body);
  }

  async call(...call: Parameters<OperatedNode["send"]>): Promise<unknown> {
    const [result] = await this.resultsOf([await this.send(...call)]);
    return result;
  }

  /** What `stet rules usage` shows of a rule; undefined while nothing uses it. */
  async usageOf(rule: string): Promise<LimitRuleUsage | undefined> {
    const query = new URLSearchParams({ rule });
    const response = await fetch(`${this.#process.admin}/stet/limits/usage?${query}`);
    return ((await response.json()) as LimitUsage).rules[0];
  }

  async whenWaiting(rule: string, count: number): Promise<void> {
    await eventually(async () => expect((await this.usageOf(rule))?.waiting, rule).toBe(count));
  }

  async whenPaused(id: string): Promise<void> {
    await eventually(async () => {
      const response = await fetch(`${this.#process.admin}/stet/invocations/${id}`);
      expect(await response.json()).toMatchObject({ state: "paused" });
    });
  }
}
