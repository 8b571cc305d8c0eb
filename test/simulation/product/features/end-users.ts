/** The ingress requires tokens, and some calls come from end users. See the two scenes. */
import type { Feature } from "../feature.ts";
import { type Call, targetOf } from "../job.ts";
import { askAs } from "../log-in.ts";
import type { Run } from "../run.ts";
import { OPEN_SERVICE } from "./open-service.ts";
import { refundsOf } from "./refunds.ts";

export const END_USERS: Feature = {
  name: "end users",
  oneIn: 3,
  shape: {
    ...{ oneIn: 3, excludes: ["way in", "limit keys", "priorities"] },
    apply: (job, random) => (job.user = random.pick(["ada", "bob"])),
  },
  prepare(plan) {
    plan.addHandler("Refunds", "ask");
    OPEN_SERVICE.prepare(plan);
  },
  handlers: (run) => ({
    "Refunds/ask": (attempt, name) => refundsOf(run).handle(attempt, name),
    ...OPEN_SERVICE.handlers,
  }),
  async setUp(run) {
    await createToken(run, "admin", { roles: ["admin"] });
    run.token = await createToken(run, "backend", { roles: ["caller"] });
    const limits = { services: ["Refunds"] };
    refundsOf(run).forgerToken = await createToken(run, "forger", { roles: ["caller"], limits });
  },
  onAccepted: pry,
  async traffic(run) {
    await Promise.all([refundsOf(run).begin(), OPEN_SERVICE.play(run, "traffic")]);
  },
  async probe(run) {
    await refundsOf(run).finish();
    await run.settle(OPEN_SERVICE.play(run, "probe"), "the calls of the open service end");
    await run.settle(Promise.all(run.callsWith("end users").map((call) => pry(run, call))));
  },
};

/** Resolves with the secret, once every node knows it. */
async function createToken(run: Run, name: string, rights: object): Promise<string> {
  const line = "POST /stet/access/tokens";
  const { token } = await run.administer<{ token: string }>(line, { name, ...rights });
  const headers = { authorization: `Bearer ${token}` };
  const request = { port: "ingress", method: "GET", path: "/Nothing/here", headers } as const;
  for (const server of run.bank.cluster.servers) {
    while ((await server.ask(request))?.status === 401) await run.pause(20);
  }
  return token;
}

/** Another user of the same tenant asks for a call by its id and by its idempotency key. */
async function pry(run: Run, { job, id }: Call): Promise<void> {
  const { idempotencyKey } = job;
  const targets = [
    { target: "idempotentInvocation", ...targetOf(job), idempotencyKey },
    ...(id === undefined ? [] : [{ target: "invocation", invocationId: id }]),
  ];
  for (const json of targets) {
    const line = `POST /restate/${run.random.pick(["attach", "output", "status"])}`;
    const { status, text } = await askAs(run, { ...job, user: "eve" }, line, { json });
    if (status === 404 || (status === 403 && json.target === "invocation")) continue;
    throw new Error(`Another user gets ${status} ${text} of ${job.name}`);
  }
}
