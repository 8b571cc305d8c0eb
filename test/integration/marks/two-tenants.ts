/** Two tenants whose confined handlers do whatever their input says. */
import * as restate from "@restatedev/restate-sdk";
import { exchange } from "#fixtures/webhooks";
import { mark } from "./find-marks.ts";

const serde = restate.serde.json as restate.Serde<unknown>;
const metadata = { "stet.scope": "confined" };

/** A handler's generic call. */
interface Call {
  readonly service: string;
  readonly method: string;
  readonly parameter: unknown;
  readonly key?: string;
  readonly scope?: string;
}

/** Holds the calls of groups, so that those of both tenants are unfinished at the same time. */
const gate = Promise.withResolvers<void>();

function grouped(policy: Readonly<Record<string, string>>) {
  return restate.handlers.handler(
    { metadata: policy },
    (context: restate.Context, input: unknown) =>
      context.run(async () => {
        await gate.promise;
        // Each call of a batch gets the whole batch.
        return Array.isArray(input) ? input.map(() => input) : input;
      }),
  );
}

const GROUPS = {
  join: grouped({ "stet.singleton": "join", "stet.group": "{$.user}" }),
  lacking: grouped({ "stet.singleton": "join", "stet.group": "{$.userId}" }),
  next: grouped({ "stet.singleton": "next" }),
  debounce: grouped({ "stet.debounce": "quiet=1s", "stet.group": "{$.user}" }),
  batch: grouped({ "stet.batch": "max=2, max-wait=1m" }),
};

export const TENANT_SERVICES = [
  restate.service({
    name: "Desk",
    metadata,
    handlers: {
      relay: (context: restate.Context, call: Call) =>
        context.genericCall({ ...call, inputSerde: serde, outputSerde: serde }),
      ...GROUPS,
    },
  }),
  restate.object({
    name: "Note",
    metadata: { ...metadata, "stet.index": "text" },
    handlers: {
      put: async (context: restate.ObjectContext, text: string) => context.set("text", text),
      get: (context: restate.ObjectContext) => context.get("text"),
    },
  }),
  restate.workflow({
    name: "Case",
    metadata,
    handlers: { run: async (_: restate.WorkflowContext, text: string) => text },
  }),
];

/** The client of a tenant, with a token for its scope. It keeps all that it is told. */
export class TenantClient {
  readonly scope: string;
  /** One mark for each way that a text takes. */
  readonly marks = {
    ...{ state: mark("state"), result: mark("result"), group: mark("group") },
    ...{ stream: mark("stream"), token: mark("token") },
  };
  readonly #answers: unknown[] = [];
  #ingress = "";
  #token = "";
  /** The run of its workflow. */
  #invocation = "";

  constructor(scope: string) {
    this.scope = scope;
  }

  get seen(): Buffer {
    return Buffer.from(JSON.stringify(this.#answers));
  }

  /** Stores its marks under the names that the other tenant uses too. */
  async fill(ingress: string, token: string): Promise<void> {
    [this.#ingress, this.#token] = [ingress, token];
    const { state, result, stream } = this.marks;
    for (const key of ["ada", "bob"]) {
      await this.#relay({ service: "Note", key, method: "put", parameter: state });
    }
    await this.#relay({ service: "stet.streams", key: "ada", method: "append", parameter: stream });
    this.#invocation = (await this.#post("send/Case/7/run", result)).invocationId;
    await this.#get(`/restate/attach/${this.#invocation}`, false);
    this.#answers.length = 0;
  }

  /** Writes to a stream by each name and scope, and reads what its handler and its tokens reach. */
  async useStreams({ scope: other }: TenantClient): Promise<void> {
    const keys = ["ada", `@${other}/ada`, `@${this.scope}/@${other}/ada`, `%40${other}/ada`];
    const climbing = [`../@${other}/ada`, `%2e%2e/@${other}/ada`, `/@${other}/ada`];
    const targets = [...keys, ...climbing].map((key) => ({ key }));
    for (const target of [...targets, { key: "ada", scope: other }]) {
      const call = (method: string, parameter: unknown = {}) =>
        this.#relay({ service: "stet.streams", ...target, method, parameter });
      await call("append", this.marks.stream);
      await call("read");
      const { path, token } = await call("share", { access: "append" });
      if (path === undefined) continue;
      await this.#ask("POST", path, this.marks.token);
      await this.#get(path);
      await this.#get(`/stet.streams/@${other}/ada?token=${token}`);
      await this.#ask("POST", `/stet.streams/@${other}/ada?token=${token}`, this.marks.token);
    }
  }

  /** Asks for state, lists and results, of its own and of the other tenant. */
  async useObjects(other: TenantClient): Promise<void> {
    const { scope } = other;
    await this.#relay({ service: "Note", key: `@${scope}/ada`, method: "get", parameter: null });
    const { cursor } = await other.#list({ limit: 1 });
    for (const query of [{}, { scope }, { scope: "" }, { all_scopes: true }, { cursor }]) {
      await this.#list(query);
    }
    const workflow = { workflow: "Case", key: "7" };
    for (const parameter of [workflow, { ...workflow, scope }, { invocation: other.#invocation }]) {
      const { path } = await this.#relay({ service: "stet.links", method: "result", parameter });
      if (path !== undefined) await this.#get(path);
    }
  }

  /** The tenants call each group in turns and with the same names, and then fetch the results. */
  static async useGroups(clients: readonly TenantClient[]): Promise<void> {
    const sent: [TenantClient, string][] = [];
    for (const handler of Object.keys(GROUPS)) {
      for (const client of [...clients, ...clients]) {
        const input = { user: "ada", text: client.marks.group };
        const body = handler === "batch" ? [input] : input;
        const once = { "idempotency-key": `call-${sent.length}` };
        sent.push([client, (await client.#post(`send/Desk/${handler}`, body, once)).invocationId]);
      }
    }
    gate.resolve();
    for (const [client, id] of sent) await client.#get(`/restate/attach/${id}`, false);
  }

  #list(query: object) {
    const parameter = { service: "Note", ...query };
    return this.#relay({ service: "stet.objects", method: "list", parameter });
  }

  #relay(call: Call) {
    return this.#post("call/Desk/relay", call);
  }

  #post(path: string, body: unknown, headers = {}) {
    const all = { ...headers, authorization: `Bearer ${this.#token}` };
    return this.#ask("POST", `/restate/scope/${this.scope}/${path}`, body, all);
  }

  #get(path: string, isSigned = true) {
    const headers = isSigned ? {} : { authorization: `Bearer ${this.#token}` };
    return this.#ask("GET", path, undefined, headers);
  }

  async #ask(method: string, path: string, body: unknown, headers = {}) {
    const { json } = await exchange(method, `${this.#ingress}${path}`, body, headers);
    this.#answers.push(json);
    return json;
  }
}
