/** An encrypted cluster with tokens, full of marked payloads, secrets and names of tenants. */

import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http2";
import { type AddressInfo, createServer as createTcpServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as restate from "@restatedev/restate-sdk";
import { expect } from "vitest";
import { ROLE_NAMES } from "#core/model/security/role-names";
import { eventually } from "#fixtures/eventually";
import { AUDIENCE, startIdentityProvider } from "#fixtures/identity-provider";
import { NodeProcess } from "#fixtures/node-process";
import { perFile } from "#fixtures/per-file";
import { exchange, Receiver } from "#fixtures/webhooks";
import { listObjects } from "#libraries/client/index";
import { mark } from "./find-marks.ts";
import { TENANT_SERVICES } from "./two-tenants.ts";

/** Whose an object is, and what it takes, keeps and returns. */
export interface Tenant {
  readonly service: string;
  readonly scope: string;
  readonly key: string;
  readonly payload: string;
  /** Of an invocation that has ended, and of one that waits. */
  ended: string;
  waiting: string;
}

const tenant = (other: Partial<Tenant>): Tenant => ({
  ...{ service: "Shop", scope: "acme", key: "own-1", ended: "", waiting: "" },
  payload: mark("payload"),
  ...other,
});

export const OWN = tenant({});
/** Each is outside of one of the limits, and that name is a mark. */
export const OTHERS = [
  tenant({ service: mark("Bank") }),
  tenant({ scope: mark("scope") }),
  tenant({ key: mark("key") }),
];
const LIMITS = { services: ["Shop*", "stet.streams"], scopes: ["acme"], keys: ["own-*"] };

/** A stream of the tenant, with its mark in the scope or the name. */
export function streamOf({ service, scope, key }: Tenant): string {
  return `@${scope}/${service === OWN.service ? key : service}`;
}

/** Payloads that deployers see as well, since they write them. */
export const OF_SCHEDULE = mark("scheduled");
export const OF_DEPLOYMENT = { header: mark("header"), query: mark("query") };
/** Secrets that Stet shows to no client. */
export const SECRETS = {
  masterKey: randomBytes(32).toString("base64"),
  dialIn: mark("dialin"),
  oidc: mark("signon"),
  kafka: mark("kafka"),
  webhookPath: mark("path"),
  webhookHeader: mark("hook"),
  webhookSecret: randomBytes(24).toString("base64"),
};

/** What handlers are told of their requests. */
const seenByHandlers: string[] = perFile([]);

async function work(context: restate.ObjectContext, payload: string): Promise<string> {
  seenByHandlers.push(JSON.stringify([...context.request().headers]));
  context.set("value", await context.run("step", () => payload));
  return payload;
}

const handlers = {
  async put(context: restate.ObjectContext, payload: string) {
    context
      .objectSendClient<{ send: typeof work }>({ name: "stet.events.hook" }, "a")
      .send(payload);
    return work(context, payload);
  },
  wait: restate.handlers.object.shared(async (context: restate.ObjectSharedContext, _: string) => {
    await context.awakeable().promise;
  }),
};
const services = [
  ...TENANT_SERVICES,
  ...[OWN, ...OTHERS.slice(0, 1)].map(({ service }) =>
    restate.object({ name: service, metadata: { "stet.index": "value" }, handlers }),
  ),
  restate.workflow({
    name: "ShopFlow",
    handlers: {
      async run(context: restate.WorkflowContext, payload: string) {
        await context.promise<string>("value").resolve(payload);
        // The journal then has the payload in a query and in a page.
        const { objects } = await listObjects(context, "Shop", { where: { value: payload } });
        if (objects.length !== 1) throw new restate.TerminalError("The list lacks its object");
      },
    },
  }),
];

export class MarkedCluster {
  readonly folder = mkdtempSync(join(tmpdir(), "stet-marks-"));
  /** The credential of each client. */
  readonly tokens = new Map<string, string>();
  /** Ids that the cluster has chosen, and addresses of the servers around it. */
  readonly names: Record<string, string> = {};
  /** Names of the documents of the cluster. */
  documents: readonly string[] = [];
  node!: NodeProcess;
  readonly #receiver = new Receiver();
  readonly #closers: (() => unknown)[] = [() => this.#receiver.close()];

  /** All headers that have reached the deployment and its handlers. */
  get headersOfHandlers(): Buffer {
    return Buffer.from(seenByHandlers.join("\n"));
  }

  async start(): Promise<void> {
    const provider = await startIdentityProvider();
    this.#closers.push(() => provider.close());
    await this.#serve();
    writeFileSync(join(this.folder, "master.key"), SECRETS.masterKey);
    writeFileSync(join(this.folder, "stet.toml"), configurationOf(this.folder, provider.issuer));
    this.node = await NodeProcess.start({
      flags: ["--config-file", join(this.folder, "stet.toml")],
      settings: { LISTEN_MODE: "all" },
      startsUnready: true,
    });
    await this.node.whenListening();
    this.tokens.set("admin", await provider.issueToken());
    await this.#createTokens();
    this.tokens.set("provider", await provider.issueToken());
    await this.#configure();
    for (const each of [OWN, ...OTHERS]) await this.#fill(each);
    const letters = () => this.ask("GET", "/stet/events/destinations/hook/dead-letters");
    await eventually(async () => expect(JSON.stringify(await letters())).toContain(OWN.payload));
    await this.ask("GET", "/stet/invocations?wait=30s");
    this.documents = (await this.ask("POST", "/stet/cluster/metadata.list", {})).names;
  }

  async close(): Promise<void> {
    await this.node?.dispose();
    for (const close of this.#closers) await close();
    rmSync(this.folder, { recursive: true, force: true });
  }

  /** Asks the admin API as an admin, and expects success. */
  async ask(method: string, path: string, body?: unknown) {
    const headers = { authorization: `Bearer ${this.tokens.get("admin")}` };
    const { status, json } = await exchange(method, `${this.node.admin}${path}`, body, headers);
    if (status >= 300) throw new Error(`${method} ${path}: ${status} ${JSON.stringify(json)}`);
    return json;
  }

  async #serve(): Promise<void> {
    const deployment = createServer(restate.createEndpointHandler({ services, logger: () => {} }));
    deployment.on("request", ({ headers }) => seenByHandlers.push(JSON.stringify(headers)));
    // A broker that is down.
    const broker = createTcpServer((socket) => socket.destroy());
    const [uri, brokers] = await Promise.all(
      [deployment, broker].map(async (server) => {
        await once(server.listen(0, "127.0.0.1"), "listening");
        this.#closers.push(() => server.close());
        return `127.0.0.1:${(server.address() as AddressInfo).port}`;
      }),
    );
    await this.#receiver.listen();
    // Receivers do quote what they refuse.
    this.#receiver.answers.set(SECRETS.webhookPath, (response, { body }) =>
      response.writeHead(400).end(body),
    );
    Object.assign(this.names, {
      uri: `http://${uri}/?code=${OF_DEPLOYMENT.query}`,
      brokers,
      url: this.#receiver.urlOf(SECRETS.webhookPath),
    });
  }

  async #createTokens(): Promise<void> {
    const tokens = [
      ...ROLE_NAMES.toReversed().map((role) => ({ name: role, roles: [role] })),
      { name: "limited", roles: ["operator", "caller"], limits: LIMITS },
      { name: "limited-reader", roles: ["reader"], limits: LIMITS },
      { name: "spare", roles: ["reader"] },
    ];
    for (const body of tokens) {
      this.tokens.set(body.name, (await this.ask("POST", "/stet/access/tokens", body)).token);
    }
  }

  async #configure(): Promise<void> {
    const { uri, brokers, url } = this.names;
    const keys = () => this.ask("POST", "/stet/cluster/keys.list", {});
    await eventually(async () => expect(await keys()).toMatchObject({ state: "active" }));
    const headers = { "x-key": OF_DEPLOYMENT.header };
    const deployment = await this.ask("POST", "/deployments", { uri, additional_headers: headers });
    await this.ask("PATCH", "/stet/change-feed", {
      export: { destination: `file://${this.folder}/export` },
    });
    await this.ask("PUT", "/stet/events/destinations/hook", {
      url,
      headers: { "x-key": SECRETS.webhookHeader },
      secret: `whsec_${SECRETS.webhookSecret}`,
      retry_for: "1ms",
    });
    await this.ask("POST", "/kafka-clusters", { name: "hook", properties: kafkaOf(brokers) });
    const subscription = await this.ask("POST", "/subscriptions", {
      source: "kafka://hook/orders",
      sink: "service://Shop/put",
      options: { "sasl.password": SECRETS.kafka },
    });
    const schedule = {
      call: "Shop/own-1/put",
      scope: "acme",
      cron: "0 0 1 1 *",
      json: OF_SCHEDULE,
    };
    await this.ask("POST", "/stet/schedules", { name: "hook", ...schedule });
    Object.assign(this.names, { deployment: deployment.id, subscription: subscription.id });
    const withdrawn = await this.#startRelease("withdrawn");
    await this.ask("POST", `/stet/releases/${withdrawn}/roll-back`);
    Object.assign(this.names, { withdrawn, candidate: await this.#startRelease("candidate") });
  }

  /** The same code under another path, which takes no calls yet. */
  async #startRelease(path: string): Promise<string> {
    const body = {
      uri: this.names["uri"]?.replace("?", `${path}?`),
      additional_headers: { "x-key": OF_DEPLOYMENT.header },
      release: { percent: 0 },
    };
    return (await this.ask("POST", "/deployments", body)).id;
  }

  /** Calls with each kind of credential, none of which may reach the handler. */
  async #fill(owner: Tenant): Promise<void> {
    const { service, scope, key, payload } = owner;
    const call = async (client: string, path: string) => {
      const answer = await fetch(`${this.node.ingress}/restate/scope/${scope}/${path}`, {
        method: "POST",
        headers: {
          authorization: `Bearer ${this.tokens.get(client)}`,
          "content-type": "application/json",
          "x-note": payload,
        },
        body: JSON.stringify(payload),
      });
      expect([path, answer.ok, await answer.text()]).toEqual([path, true, expect.any(String)]);
      return answer.headers.get("x-restate-id") ?? "";
    };
    const stream = await fetch(`${this.node.ingress}/stet.streams/${streamOf(owner)}`, {
      method: "PUT",
      headers: {
        authorization: `Bearer ${this.tokens.get("admin")}`,
        "content-type": "application/json",
      },
      body: JSON.stringify(payload),
    });
    expect(stream.status).toBe(201);
    await call("provider", `call/${service}/${key}/put`);
    owner.ended = await call("caller", `call/${service}/${key}/put`);
    owner.waiting = await call("admin", `send/${service}/${key}/wait`);
    if (service === OWN.service) await call("caller", `call/ShopFlow/${key}/run`);
  }
}

export function kafkaOf(brokers: string | undefined): Record<string, string | undefined> {
  return {
    "bootstrap.servers": brokers,
    "security.protocol": "SASL_PLAINTEXT",
    "sasl.mechanism": "PLAIN",
    "sasl.username": "stet",
    "sasl.password": SECRETS.kafka,
  };
}

function configurationOf(folder: string, issuer: string): string {
  return `
    log-filter = "debug"
    default-num-partitions = 2
    metrics-require-token = true
    encryption.master-key-file = "${folder}/master.key"
    backup.destination = "file://${folder}/backups"
    backup.interval = "0s"
    worker.snapshots.destination = "file://${folder}/snapshots"
    ingress.require-token = true
    ingress.dial-in-secret = "${SECRETS.dialIn}"
    audit.include-calls = true

    [identity-providers.company]
    issuer = "${issuer}"
    audiences = ["${AUDIENCE}"]
    client-id = "stet"
    client-secret = "${SECRETS.oidc}"
    role-claim = "repository"
    roles = { "acme/*" = "admin" }`;
}
