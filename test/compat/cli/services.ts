/** Handlers whose calls stay in the states that commands show: waiting, failing, finished. */
import { createServer } from "node:http2";
import * as restate from "@restatedev/restate-sdk";
import { listen } from "../conformance/support/serving/listen.ts";

const NEVER = { hours: 10 };

const mailer = restate.service({
  name: "Mailer",
  handlers: {
    send: async (_context: restate.Context, to: string): Promise<string> => `sent to ${to}`,
    refuse: async (): Promise<void> => {
      throw new restate.TerminalError("no such address");
    },
    fail: async (): Promise<void> => {
      throw new Error("the mail server is down");
    },
    wait: async (context: restate.Context): Promise<void> => {
      await context.sleep(NEVER);
    },
  },
  options: {
    journalRetention: { hours: 1 },
    inactivityTimeout: { milliseconds: 100 },
    retryPolicy: { initialInterval: NEVER, maxInterval: NEVER },
  },
});

const account = restate.object({
  name: "Account",
  handlers: {
    add: async (context: restate.ObjectContext, amount: number): Promise<number> => {
      const sum = ((await context.get<number>("sum")) ?? 0) + amount;
      context.set("sum", sum);
      context.set("owner", context.key);
      return sum;
    },
    hold: async (context: restate.ObjectContext): Promise<void> => {
      await context.sleep(NEVER);
    },
  },
  options: { journalRetention: { hours: 1 }, inactivityTimeout: { milliseconds: 100 } },
});

const signup = restate.workflow({
  name: "Signup",
  handlers: {
    run: async (context: restate.WorkflowContext): Promise<void> => {
      await context.promise<string>("confirmed");
    },
    confirm: async (context: restate.WorkflowSharedContext): Promise<void> => {
      await context.promise<string>("confirmed").resolve("yes");
    },
  },
  options: { inactivityTimeout: { milliseconds: 100 } },
});

/** Serves the handlers. `newer` has one handler more, as the next version of a program. */
export async function serve(newer = false): Promise<string> {
  const next = restate.service({
    name: "Mailer",
    handlers: { ...handlersOf(mailer), schedule: async (): Promise<void> => {} },
  });
  const services = newer ? [next] : [mailer, account, signup];
  const handler = restate.createEndpointHandler({ services, logger: () => {} });
  const server = createServer(handler);
  server.on("sessionError", () => {});
  return `http://127.0.0.1:${await listen(server)}/`;
}

function handlersOf(definition: object): Record<string, () => Promise<void>> {
  return (definition as { service: Record<string, () => Promise<void>> }).service;
}
