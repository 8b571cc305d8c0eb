/** Handlers of the official SDK that count the starts of their steps, and wait for the test. */

import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import { createServer as createHttp2Server } from "node:http2";
import { type AddressInfo, createServer as createTcpServer, type Socket } from "node:net";
import * as restate from "@restatedev/restate-sdk";
import { expect } from "vitest";
import { eventually } from "#fixtures/eventually";
import { perFile } from "#fixtures/per-file";
import { exchange } from "#fixtures/webhooks";

const BUSY_STEPS = 20;
const HOUR = { hours: 1 };
const starts = perFile(new Map<string, number>());
const gates = perFile(new Map<string, PromiseWithResolvers<void>>());

export const startsOf = (name: string): number => starts.get(name) ?? 0;
export const whenStarted = (name: string) => eventually(() => expect(startsOf(name)).toBe(1));
export const finish = (name: string): void => gateOf(name).resolve();

function gateOf(name: string): PromiseWithResolvers<void> {
  const gate = gates.get(name) ?? Promise.withResolvers();
  gates.set(name, gate);
  return gate;
}

function count(name: string): void {
  starts.set(name, startsOf(name) + 1);
}

function step(context: restate.Context, name: string) {
  return context.run(name, async () => {
    count(name);
    await gateOf(name).promise;
    return name;
  });
}

function decline(name: string, error: Error): never {
  count(name);
  throw error;
}

/** Each shape of handler has a step of its call's name, and returns that name. */
const shapes = {
  async awaited(context: restate.Context, name: string) {
    await step(context, name);
    await context.run("next", () => count(`${name} next`));
    return name;
  },
  /** The race starts the step, which then runs while the handler waits for something else. */
  async beside(context: restate.Context, name: string) {
    const running = step(context, name);
    await restate.RestatePromise.race([running, context.run("short", () => count(`${name} next`))]);
    await context.sleep(1_000);
    return await running;
  },
  /** The second step is announced with the first, but starts only after it. */
  async announced(context: restate.Context, name: string) {
    const [first, next] = [step(context, name), context.run("next", () => count(`${name} next`))];
    await first;
    await next;
    return name;
  },
};

/** Returns a handler that takes short steps, and sleeps after each. */
const stepEvery = (pauseMs: number) => async (context: restate.Context, name: string) => {
  for (let index = 0; index < BUSY_STEPS; index++) {
    await context.run(() => count(`${name} ${index}`));
    await context.sleep(pauseMs);
  }
  return name;
};

/** Returns the steps of such a handler that have not started exactly once. */
export function repeatsOf(name: string): string[] {
  const steps = Array.from({ length: BUSY_STEPS }, (_, index) => `${name} ${index}`);
  return steps.filter((each) => startsOf(each) !== 1);
}

const jobs = restate.service({
  name: "Jobs",
  handlers: {
    ...shapes,
    /** It works outside steps until the test lets it go on. */
    async unhurried(context: restate.Context, name: string) {
      count(name);
      await gateOf(name).promise;
      await context.run("next", () => count(`${name} next`));
      return name;
    },
    /** A long step overlaps its others, so it never suspends by itself. */
    async overlapping(context: restate.Context, name: string) {
      const long = step(context, `${name} long`);
      await restate.RestatePromise.race([long, step(context, name)]);
      await context.run("next", () => count(`${name} next`));
      await long;
      return name;
    },
    busy: stepEvery(5),
    drowsy: stepEvery(100),
    async saga(context: restate.Context, name: string) {
      await step(context, name).catch(() => undefined);
      for (const undo of ["first", "second"]) await context.run(undo, () => undefined);
      return "undone";
    },
    /** Its step outlasts the inactivity timeout, and has to start within it. */
    long: restate.handlers.handler({ inactivityTimeout: 4_000 }, (context, name: string) =>
      shapes.awaited(context, name),
    ),
    /** Its step outlasts the abort timeout too. */
    silent: restate.handlers.handler({ inactivityTimeout: 100, abortTimeout: 100 }, shapes.awaited),
    third: (context: restate.Context) =>
      context.run(
        "ask",
        () => {
          const number = context.request().attemptHeaders.get("stet-attempt");
          if (number !== "3") decline(`attempt ${number}`, new Error("no model"));
          return "another provider";
        },
        { initialRetryInterval: 1 },
      ),
    byPolicy: restate.handlers.handler(
      { retryPolicy: { initialInterval: HOUR, maxInterval: HOUR, maxAttempts: 2 } },
      async (_context, name: string) => decline(name, new Error("no bank")),
    ),
    byStep: (context: restate.Context, name: string) =>
      context.run("pay", () => decline(name, new Error("no bank")), {
        initialRetryInterval: HOUR,
        maxRetryAttempts: 2,
      }),
    byError: (context: restate.Context, name: string) =>
      context.run("pay", () =>
        decline(name, new restate.RetryableError("no bank", { retryAfter: HOUR })),
      ),
  },
});

/** Without streams in both directions, steps do not run beside other waits. */
const plain = restate.service({
  name: "Plain",
  handlers: { awaited: shapes.awaited, busy: stepEvery(5) },
});

/** Serves `Jobs` over HTTP/2 and `Plain` over HTTP/1.1. The returned function ends that. */
export async function deployJobs(admin: string, host = "127.0.0.1"): Promise<() => void> {
  const logger = () => undefined;
  const servers = [
    createHttp2Server(restate.createEndpointHandler({ services: [jobs], logger })),
    createServer(restate.createEndpointHandler({ services: [plain], logger })),
  ];
  for (const [index, server] of servers.entries()) {
    await once(server.listen(0, host), "listening");
    // The system may hand out the port of an earlier deployment again, so the path differs.
    const uri = `http://${host}:${(server.address() as AddressInfo).port}/${randomUUID()}`;
    const body = { uri, use_http_11: index === 1 };
    expect((await exchange("POST", `${admin}/deployments`, body)).status).toBe(201);
  }
  return () => {
    for (const server of servers) server.close();
  };
}

/** Serves `Late`, as a worker that leaves new connections in its backlog while it is busy. */
export async function serveLate(host: string) {
  const pay = (context: restate.Context) => context.run(() => count("late")).then(() => "paid");
  const services = [restate.service({ name: "Late", handlers: { pay } })];
  const server = createHttp2Server(restate.createEndpointHandler({ services, logger() {} }));
  const accept = (socket: Socket) => void server.emit("connection", socket);
  const state = { isBusy: false, backlog: [] as Socket[] };
  const listener = createTcpServer((it) => (state.isBusy ? state.backlog.push(it) : accept(it)));
  await once(listener.listen(0, host), "listening");
  const uri = `http://${host}:${(listener.address() as AddressInfo).port}`;
  return Object.assign(state, { uri, accept, close: () => void listener.close() });
}

/** Sends a call, and resolves with its id once its step has started. */
export async function begin(ingress: string, handler: string, name: string): Promise<string> {
  const { json } = await exchange("POST", `${ingress}/${handler}/send`, name);
  await whenStarted(name);
  return json.invocationId;
}

export async function resultOf(ingress: string, id: string): Promise<unknown> {
  return (await exchange("GET", `${ingress}/restate/attach/${id}`)).json;
}
