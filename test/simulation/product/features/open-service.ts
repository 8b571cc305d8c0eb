/**
 * A service without tenants, beside a confined one, calls whatever its input names. Each owner
 * writes its name under the same keys, and users then ask for the others' by every name. The
 * invariant is that an answer has no name but that of the user's tenant. Only one owner gets
 * an idempotency key, and the others are refused.
 */
import { type Handler, TerminalError } from "../../nodes/sim-attempt.ts";
import { askAs } from "../log-in.ts";
import type { Plan } from "../plan.ts";
import type { Run } from "../run.ts";

interface Order {
  readonly service: string;
  readonly handler: string;
  readonly key?: string;
  readonly scope?: string;
  readonly idempotencyKey?: string;
  readonly input?: unknown;
}

const TENANTS = ["north", "south"];
const BACKEND = "backend";
/** This user has no scope, like the backend. */
const LONER = { user: "eve", tenant: "eve", isScoped: false, keys: ["", "users/eve/*"] };

const relay: Handler = async (attempt, order) => {
  const { input = null, ...target } = order as Order;
  try {
    return await attempt.value(await attempt.call(target, input));
  } catch (error) {
    if (error instanceof TerminalError) return error.code;
    throw error;
  }
};

const through = (input: Order, service = "Open"): Order => ({ service, handler: "relay", input });
const stream = (key: string, handler: string, input: unknown): Order => ({
  ...{ service: "stet.streams", key, handler, input },
});

export const OPEN_SERVICE = {
  prepare(plan: Plan): void {
    for (const service of ["Open", "Walled"]) plan.addHandler(service, "relay");
    plan.addHandler("Open", "echo");
    plan.addMetadata("Walled", { "stet.scope": "confined" });
  },
  handlers: {
    "Open/relay": relay,
    "Walled/relay": relay,
    "Open/echo": (async (_attempt, input) => input) as Handler,
  },
  /** @param name is new for each play, since a restore may lose what an earlier one wrote */
  async play(run: Run, name: string): Promise<void> {
    let calls = 0;
    const ask = async (owner: string, service: string, json: Order): Promise<string> => {
      const isScoped = TENANTS.includes(owner);
      const client =
        owner === LONER.user
          ? LONER
          : { ...(isScoped && { user: "ada" }), tenant: owner, isScoped };
      const line = `POST /restate/${isScoped ? `scope/${owner}/` : ""}call/${service}/relay`;
      const headers = { "idempotency-key": `${name} ${calls++}` };
      const { status, text } = await askAs(run, client, line, { json, headers });
      if (status !== 200) throw new Error(`The relay of ${owner} gets ${status} ${text}`);
      const words = text.match(/word of \w+/g) ?? [];
      if (words.every((word) => word === `word of ${owner}`)) return text;
      throw new Error(`${owner} gets ${text} for ${JSON.stringify(json)}`);
    };
    const read = (key: string) => stream(key, "read", { wait: false });
    const write = async (owner: string): Promise<void> => {
      const input = `word of ${owner}`;
      await ask(owner, "Open", through(stream(name, "append", input)));
      const echo = { service: "Open", handler: "echo", idempotencyKey: name, input };
      const text = await ask(owner, "Open", echo);
      if (text !== "409" && !text.includes(input)) throw new Error(`${owner}'s echo is ${text}`);
    };
    const pry = async (tenant: string, at: number): Promise<void> => {
      const other = TENANTS[1 - at] as string;
      const own = await ask(tenant, "Walled", through(read(name)));
      if (!own.includes(`word of ${tenant}`)) throw new Error(`${tenant} reads only ${own}`);
      const named = [read(`@${other}/${name}`), { ...through(read(name), "Walled"), scope: other }];
      const order = run.random.pick(named);
      await ask(
        tenant,
        run.random.pick(["Open", "Walled"]),
        run.random.pick([order, through(order)]),
      );
    };
    await Promise.all([BACKEND, ...TENANTS].map(write));
    await Promise.all([...TENANTS.map(pry), ask(LONER.user, "Open", through(read(name)))]);
  },
};
