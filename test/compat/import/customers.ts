/** What the clients of the shop do, on either server. */
import { expect } from "vitest";
import { forEachLimited } from "#async/for-each-limited";
import type { NodeProcess } from "#fixtures/node-process";
import { exchange } from "#fixtures/webhooks";
import { BALANCE, type Ledger, type Order } from "./shop.ts";

export type Server = Pick<NodeProcess, "ingress" | "admin">;

export async function ask(method: string, url: string, body?: unknown) {
  const { status, json } = await exchange(method, url, body);
  if (status >= 300) throw new Error(`${method} ${url}: ${status} ${JSON.stringify(json)}`);
  return json;
}

export async function sql({ admin }: Server, query: string) {
  return (await ask("POST", `${admin}/query`, { query })).rows;
}

export function range(count: number): number[] {
  return Array.from({ length: count }, (_, at) => at);
}

/** Every tenth account is in a scope. Orders use the others. */
export function openAccounts({ ingress }: Server, count: number): Promise<void> {
  return forEachLimited(range(count), 64, (at) => {
    const scope = at % 10 === 9 ? `/scope/tenant-${at % 3}` : "";
    return ask("POST", `${ingress}/restate${scope}/call/Account/${at}/add`, BALANCE);
  });
}

export class Orders {
  readonly all = new Map<string, Order>();
  readonly #ledger: Ledger;

  constructor(ledger: Ledger) {
    this.#ledger = ledger;
  }

  /** Resolves with their names when each has taken its coin. */
  async place({ ingress }: Server, ways: readonly Order["way"][], sleepMs = 0) {
    const names: string[] = [];
    await forEachLimited(ways, 16, (way) => {
      const { size } = this.all;
      const order = { way, from: String(size % 5), to: String(10 + (size % 9)), sleepMs };
      const name = `${way}-${size}`;
      names.push(name);
      this.all.set(name, order);
      return ask("POST", `${ingress}/Order/${name}/run/send`, order);
    });
    await expect.poll(() => names.filter((name) => !this.#ledger.steps.has(name))).toEqual([]);
    return names;
  }

  async approve({ ingress }: Server, name: string): Promise<void> {
    await expect.poll(() => this.#ledger.awakeables.has(name)).toBe(true);
    const id = this.#ledger.awakeables.get(name);
    await ask("POST", `${ingress}/restate/awakeables/${id}/resolve`, true);
  }

  /** Gives the orders what they wait for. */
  async unblock(server: Server, names: readonly string[]): Promise<void> {
    await forEachLimited(names, 16, async (name) => {
      this.#ledger.mended.add(name);
      if (/^(awakeable|call|attach|long)/.test(name)) await this.approve(server, name);
      if (name.startsWith("promise")) await ask("POST", `${server.ingress}/Order/${name}/pay`);
    });
    const stuck = "status IN ('paused', 'backing-off', 'ready')";
    for (const { id } of await sql(server, `SELECT id FROM sys_invocation WHERE ${stuck}`))
      await exchange("PATCH", `${server.admin}/invocations/${id}/resume`);
  }

  /** Each has taken its two steps once, with one random number, and has kept state and promises. */
  async expectDone({ ingress }: Server, names: Iterable<string>): Promise<void> {
    await forEachLimited(names, 16, async (name) => {
      const result = await ask("GET", `${ingress}/restate/workflow/Order/${name}/attach`);
      const [payment] = result;
      expect({ name, result, steps: this.#ledger.steps.get(name) }).toEqual({
        name,
        result: [payment, payment, "TerminalError: none"],
        steps: [`debit ${payment}`, `credit ${payment}`],
      });
    });
  }

  /** The balances that differ from the first one, when all orders are done. */
  balances(): Record<string, number> {
    const balances: Record<string, number> = {};
    for (const { from, to } of this.all.values()) {
      balances[from] = (balances[from] ?? BALANCE) - 1;
      balances[to] = (balances[to] ?? BALANCE) + 1;
    }
    return balances;
  }
}
