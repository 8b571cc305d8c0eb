/** A node for the tasks of a night on call, with limits, events and views to look at. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { type Command, NodeProcess } from "../../../fixtures/node-process.ts";
import { NIGHT_SERVICES, trialOf } from "./night-services.ts";
import { serveShop } from "./services.ts";

const PATIENCE_MS = 60_000;
const LOOK_MS = 100;

export class Night {
  readonly admin: string;
  readonly ingress: string;
  /** The receiver of the destination `crm` refuses events for good until this is set. */
  isCrmRepaired = false;
  readonly #node: NodeProcess;
  readonly #servers: { close(): unknown }[] = [];

  private constructor(node: NodeProcess) {
    this.#node = node;
    ({ admin: this.admin, ingress: this.ingress } = node);
  }

  /** @param variables further variables of the node's process */
  static async open(variables: Readonly<Record<string, string>> = {}): Promise<Night> {
    const settings = { AUDIT__ENABLE: "true" };
    const assignments = Object.entries(variables).map(([name, value]) => `${name}=${value}`);
    const wrap = (command: Command): Command => ["env", ...assignments, ...command];
    const night = new Night(await NodeProcess.start({ name: "night", settings, wrap }));
    try {
      await night.deploy(undefined);
      await night.deploy(NIGHT_SERVICES);
      return night;
    } catch (error) {
      await night.close();
      throw error;
    }
  }

  async close(): Promise<void> {
    await this.#node.dispose();
    for (const server of this.#servers) server.close();
  }

  /** Serves services without registering them; resolves with their address. */
  async serve(services: Parameters<typeof serveShop>[0]): Promise<string> {
    const { server, uri } = await serveShop(services);
    this.#servers.push(server);
    return uri;
  }

  /** Resolves with the id of the deployment. */
  async deploy(services: Parameters<typeof serveShop>[0]): Promise<string> {
    const uri = await this.serve(services);
    return (await this.ask<{ id: string }>("POST /deployments", { uri })).id;
  }

  /** Sends a call; resolves with its id. */
  async send(target: string, input: unknown = null): Promise<string> {
    return (await ask<{ invocationId: string }>(this.ingress, `POST /${target}/send`, input))
      .invocationId;
  }

  /** Asks the admin API, as in `PUT /stet/views/a`. */
  ask<T>(line: string, json?: unknown): Promise<T> {
    return ask(this.admin, line, json);
  }

  /** Waits until some filter words find so many runs. */
  async until(show: string, count: number): Promise<void> {
    const line = `GET /stet/invocations?limit=1&show=${encodeURIComponent(show)}`;
    const giveUpAtMs = Date.now() + PATIENCE_MS;
    for (;;) {
      const found = (await this.ask<{ count: number }>(line)).count;
      if (found === count) return;
      if (Date.now() > giveUpAtMs) throw new Error(`"${show}" finds ${found}, not ${count}`);
      await sleep(LOOK_MS);
    }
  }

  /** Leaves runs of a new service waiting on a deployment; resolves with its id. */
  async startTrials(service: string, count: number): Promise<string> {
    const id = await this.deploy([trialOf(service)]);
    await Promise.all(Array.from({ length: count }, () => this.send(`${service}/run`)));
    const query = `SELECT id FROM sys_invocation WHERE pinned_deployment_id = '${id}' AND status = 'suspended'`;
    const look = () => this.ask<{ rows: unknown[] }>("POST /query", { query });
    while ((await look()).rows.length < count) await sleep(LOOK_MS);
    return id;
  }

  /** Sets up what the pages of limits, events, deployments and views show. */
  async furnish(): Promise<void> {
    await Promise.all([this.#limit(), this.#sendEvents(), this.startTrials("Trial", 12)]);
    await this.deploy([trialOf("Trial")]);
    const link = "invocations?show=failing+service%3ARefunds";
    await this.ask("PUT /stet/views/failing refunds", { link, description: "for the night shift" });
    await this.ask("PUT /stet/views/stock", { link: "sql?q=SELECT+*+FROM+state" });
  }

  async #limit(): Promise<void> {
    await this.ask("PUT /limits/rules", [
      { pattern: "tenants/*", limits: { concurrency: 3 }, description: "exports of each customer" },
      { pattern: "bank", limits: { concurrency: 20 }, description: "what the bank allows" },
      { pattern: "mail", limits: { concurrency: 5 }, disabled: true },
    ]);
    const calls = { "tenants acme": 27, "tenants globex": 7, "tenants initech": 1, "bank ": 6 };
    for (const [names, count] of Object.entries(calls)) {
      const [scope, key] = names.split(" ");
      const url = `${this.ingress}/restate/scope/${scope}/send/Reports/export`;
      const headers = key ? { "x-restate-limit-key": key } : {};
      for (let call = 0; call < count; call++) await fetch(url, { method: "POST", headers });
    }
    await this.send("Inventory/chair/recount");
    await Promise.all([1, 2, 3].map((amount) => this.send("Inventory/chair/reserve", amount)));
    await this.until("queued", 31);
    await this.ask("PUT /limits/rules", [
      { pattern: "index", limits: { concurrency: 2 }, description: "for permits" },
      { pattern: "model/*", limits: { budgets: ["1000tokens/1mo"] } },
    ]);
    for (let call = 0; call < 8; call++) {
      await this.send("Assistant/search");
      await this.send("Assistant/ask", { tenant: "acme" });
    }
    await this.until("queued handler:ask", 7);
  }

  async #sendEvents(): Promise<void> {
    const receiver = createServer(({ url }, response) => {
      if (url === "/billing") response.writeHead(503).end("down for maintenance");
      else if (url === "/crm" && !this.isCrmRepaired) response.writeHead(422).end("no customer");
      else response.end();
    }).listen(0, "127.0.0.1");
    this.#servers.push(receiver);
    await once(receiver, "listening");
    const origin = `http://127.0.0.1:${(receiver.address() as AddressInfo).port}`;
    for (const destination of ["billing", "crm", "warehouse"]) {
      const settings = { url: `${origin}/${destination}`, retry_initial_interval: "1m" };
      await this.ask(`PUT /stet/events/destinations/${destination}`, settings);
      const rule = { destination, service: "Payments", handler: "charge", on: ["completed"] };
      await this.ask(`PUT /stet/events/rules/paid-${destination}`, rule);
    }
    await Promise.all([1, 2, 3, 4].map((order) => this.send("Payments/charge", `o-${order}`)));
    await this.until("failed service:stet.events.crm", 4);
    await this.until("failing service:stet.events.billing", 4);
  }
}

async function ask<T>(origin: string, line: string, json?: unknown): Promise<T> {
  const [, method = "", path = ""] = /^(\S+) (.*)$/.exec(line) ?? [];
  const headers = { accept: "application/json", "content-type": "application/json" };
  const body = json === undefined ? {} : { body: JSON.stringify(json) };
  const response = await fetch(origin + path, { method, headers, ...body });
  const text = await response.text();
  if (!response.ok) throw new Error(`${line}: ${response.status} ${text}`);
  return (text === "" ? undefined : JSON.parse(text)) as T;
}
