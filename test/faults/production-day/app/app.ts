// The handlers in TypeScript. Each deployment serves them under its own prefix.
import { createHash } from "node:crypto";
import { existsSync, writeFileSync } from "node:fs";
import { createServer as createHttp1Server } from "node:http";
import { createServer } from "node:http2";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import * as restate from "@restatedev/restate-sdk";
import * as stet from "stet-library";
import { logHeartbeats } from "./heartbeat-log.ts";
import { prompts } from "./prompts.ts";
import { askProvider, counted, usePool } from "./steps.ts";

const { LEDGER, PREFIX, BIND_IP, PORT, SERVER, SHUTDOWN_SECONDS } = process.env;
const YEAR = { days: 365 };
const RETRY_DELAY = { seconds: 15 };
const RETRY_DELAYS = { initialRetryInterval: RETRY_DELAY, maxRetryInterval: RETRY_DELAY };

/** The ledger knows a call by the name that its client has given it. */
type Input<Fields> = { readonly call: string } & Readonly<Fields>;

const json = restate.serde.json as restate.Serde<unknown>;
const digest = (text: string): string => createHash("sha256").update(text).digest("hex");

function step(context: restate.Context, call: string, name: string, seconds = 0.2) {
  return context.run(name, () => counted(context, call, name, () => askProvider(call, seconds)));
}

/** The bank refuses each attempt. */
function pay(context: restate.Context, call: string, options: restate.RunOptions<void> = {}) {
  const work = () => counted(context, call, "pay", () => askProvider(call, 0.2, Infinity));
  return context.run("pay", work, options);
}

type JobInput = Input<{ seconds: number; failures: number }>;

async function job(context: restate.Context, { call, seconds, failures }: JobInput) {
  await usePool(context, call);
  await step(context, call, "prepare");
  const work = () => counted(context, call, "work", () => askProvider(call, seconds, failures));
  await context.run("work", work, failures > 0 ? RETRY_DELAYS : {});
  await step(context, call, "report");
  return call;
}

const shop = restate.service({
  name: `${PREFIX}Shop`,
  handlers: {
    order: async (context: restate.Context, { call, text }: Input<{ text: string }>) => {
      await step(context, call, "charge");
      await step(context, call, "ship");
      return digest(text);
    },
    job,
    jobOnce: restate.handlers.handler(
      { retryPolicy: { maxAttempts: 1, onMaxAttempts: "kill" } },
      (context: restate.Context, input: JobInput) => job(context, input),
    ),
    unpack: (context: restate.Context, { call }: Input<object>) => {
      const crash = () => sleep(500).then(() => process.kill(process.pid, "SIGKILL"));
      return context.run("unpack", () => counted(context, call, "unpack", crash));
    },
    payByPolicy: restate.handlers.handler(
      {
        retryPolicy: {
          ...{ initialInterval: RETRY_DELAY, maxInterval: RETRY_DELAY },
          ...{ maxAttempts: 3, onMaxAttempts: "kill" },
        },
      },
      (context: restate.Context, { call }: Input<object>) => pay(context, call),
    ),
    payByStep: (context: restate.Context, { call }: Input<object>) =>
      pay(context, call, { ...RETRY_DELAYS, maxRetryAttempts: 3 }),
    /** Records the document as a step's result, fans out over its pages, and returns it. */
    document: async (
      context: restate.Context,
      { call, text, pages }: Input<{ text: string; pages: number }>,
    ): Promise<string> => {
      const converted = await context.run("convert", () =>
        counted(context, call, "convert", async () => text.toUpperCase()),
      );
      const size = Math.ceil(converted.length / pages);
      const client = context.serviceClient(shop);
      const digests = await restate.RestatePromise.all(
        Array.from({ length: pages }, (_, page) =>
          client.page({ call: `${call}.${page}`, text: converted.substr(page * size, size) }),
        ),
      );
      return `${digests.join()}\n${converted}`;
    },
    /** Reads the stream that its caller names. The service has no `stet.scope`. */
    peek: (context: restate.Context, { stream }: Input<{ stream: string }>) =>
      context.genericCall({
        ...{ service: "stet.streams", method: "read", key: stream, parameter: { wait: false } },
        ...{ inputSerde: json, outputSerde: json },
      }),
    page: async (context: restate.Context, { call, text }: Input<{ text: string }>) => {
      await step(context, call, "index");
      return digest(text);
    },
  },
});

const chat = restate.object({
  name: `${PREFIX}Chat`,
  handlers: {
    /** Saves a history of `bytes`, runs a step, and returns the digest of the history before. */
    turn: async (context: restate.ObjectContext, { call, bytes }: Input<{ bytes: number }>) => {
      const before = (await context.get<string>("history")) ?? "";
      const noise = createHash("shake128", { outputLength: bytes }).update(call).digest("base64");
      context.set("history", before.padEnd(bytes, noise));
      await step(context, call, "reply");
      return digest(before);
    },
  },
});

const counter = restate.object({
  name: `${PREFIX}Counter`,
  handlers: {
    add: async (context: restate.ObjectContext) => {
      const count = ((await context.get<number>("count")) ?? 0) + 1;
      context.set("count", count);
      return count;
    },
  },
});

const contract = restate.workflow({
  name: `${PREFIX}Contract`,
  handlers: {
    run: async (context: restate.WorkflowContext, { call }: Input<object>) => {
      await step(context, call, "draft");
      const signature = await context.promise<string>("signature").get().orTimeout(YEAR);
      await step(context, call, "file");
      return signature;
    },
    sign: async (context: restate.WorkflowSharedContext, { call }: Input<object>) => {
      await context.promise<string>("signature").resolve(call);
      return call;
    },
  },
});

const model = stet.limit("model", {
  concurrency: 20,
  each: { concurrency: 3, budget: { tokens: 100_000, per: "month" }, whenSpent: "refuse" },
});

// The library of an older `--build` has no tasks.
const letter = stet.task?.({ name: `${PREFIX}Letter` }, async (context, call: string) => {
  await step(context, call, "post");
  return call;
});

const assistant = stet.service({
  name: `${PREFIX}Assistant`,
  handlers: {
    answer: async (context, { call, words, tokens }: Input<{ words: number; tokens: number }>) => {
      const stream = context.stream(`users/${call}`);
      const speak = async (draft: stet.Draft<string>): Promise<void> => {
        for (let word = 0; word < words; word++) draft.append(await sleep(100, `${word}`));
      };
      await stream.run("answer", (draft) => counted(context, call, "answer", () => speak(draft)), {
        limit: model,
        cost: { tokens: 1_000 },
        used: () => ({ tokens }),
        maxRetryAttempts: 3,
      });
      await stream.close();
      return call;
    },
    mailing: async (context, { call, letters }: Input<{ letters: string[] }>) => {
      const results = await context.fanOut(letter, letters, { concurrency: 4, progress: call });
      return results.map((result) => (result.ok ? result.value : result.error.message));
    },
    refund: async (context, { call }: Input<object>) => {
      const approval = context.approval({
        title: "Refund the order?",
        choices: ["Approve", "Decline"],
        timeout: { days: 1 },
        send: ({ links }) => counted(context, call, "mail", async () => links.Approve),
      });
      const check = () => context.sleep(100).then(() => step(context, `${call}.check`, "check", 1));
      const [choice] = await Promise.all([approval, check()]);
      await step(context, call, "refund");
      return choice;
    },
  },
});

const studio = stet.service({
  name: `${PREFIX}Studio`,
  options: { inactivityTimeout: { seconds: 5 }, abortTimeout: { seconds: 10 } },
  handlers: {
    /** Only its heartbeats keep the step from timing out after 20 s. */
    render: async (context, { call, seconds }: Input<{ seconds: number }>) => {
      await context.step("render", ({ heartbeat }) =>
        counted(context, call, "render", async () => {
          for (let second = 0; second < seconds; second++) await sleep(1_000).then(heartbeat);
        }),
      );
      await step(context, call, "publish");
      return call;
    },
  },
});

/** The libraries of earlier builds, which have no `sendOptions`, refuse these options. */
const defineWebhooks = () =>
  stet.service({
    name: `${PREFIX}Webhooks`,
    scope: "none",
    retry: { maxAttempts: 3, initialInterval: RETRY_DELAY, maxInterval: RETRY_DELAY },
    handlers: {
      deliver: stet.handler(
        {
          // Each wait then suspends the job, so a replay follows it.
          options: { inactivityTimeout: 0 },
          onFailure: (context, { call }: Input<object>) =>
            context.step("mark", () =>
              counted(context, call, "mark", async () => context.request().id),
            ),
        },
        async (context, { call }: Input<object>) => {
          const deleted = `${LEDGER}.${call}.deleted`;
          const read = () => counted(context, call, "read", () => askProvider(call, 0, Infinity));
          if (existsSync(deleted)) await read();
          await step(context, call, "prepare");
          writeFileSync(deleted, "");
          await context.sleep(1_000);
          await read();
        },
      ),
    },
  });
const webhooks = "sendOptions" in stet ? [defineWebhooks()] : [];

/** Few deployments have a schedule, since its calls break the silence in their partitions. */
const isScheduled = PREFIX === "Ts" || PREFIX === "TsDial";
/** The libraries of earlier builds lack the option `schedule`. */
const schedule = { "stet.schedule": '{"every":"1m","overlap":"allow","catch_up":"all"}' };
const clock = restate.service({
  name: `${PREFIX}Clock`,
  handlers: {
    tick: restate.handlers.handler({ metadata: isScheduled ? schedule : {} }, async () => {}),
  },
});

const services = [
  clock,
  shop,
  chat,
  counter,
  contract,
  assistant,
  studio,
  prompts,
  letter,
  ...webhooks,
];
/** The log would be huge, so it gets only the lines that may explain a repeated step. */
function logger(_: unknown, message: unknown): void {
  if (typeof message !== "string" || !message.includes("heartbeat")) return;
  console.warn(new Date().toISOString(), message);
}
logHeartbeats();
const endpoint = { services: services.filter(Boolean), logger };
if (SERVER === "serve") {
  const { serve } = await import("stet-library/serve");
  const timeout = SHUTDOWN_SECONDS && { shutdownTimeout: { seconds: Number(SHUTDOWN_SECONDS) } };
  await serve({ ...endpoint, ...timeout });
} else if (SERVER === "grpc") {
  const { createEndpointHandler } = await import("@restatedev/restate-sdk/fetch");
  const { serveGrpc } = await import("stet/endpoint");
  const handler = createEndpointHandler({ ...endpoint, bidirectional: true });
  await serveGrpc(handler, { port: Number(PORT), host: String(BIND_IP) });
} else {
  const handler = restate.createEndpointHandler(endpoint);
  const server = SERVER === "http1" ? createHttp1Server(handler) : createServer(handler);
  server.listen(Number(PORT), BIND_IP);
}
