/** Handlers of the kind that people begin with. They set no timeouts or other options. */
import * as restate from "@restatedev/restate-sdk";
import { serveServices } from "./serve-services.ts";

export const DAY_MS = 86_400_000;
export const REMINDER_MS = 15_000;

/** What the handlers have done outside of their server. */
export class Effects {
  readonly all: { readonly name: string; readonly atMs: number }[] = [];
  readonly upload = Promise.withResolvers<void>();

  note(name: string): void {
    this.all.push({ name, atMs: Date.now() });
  }

  timesOf(name: string): number[] {
    return this.all.filter((each) => each.name === name).map(({ atMs }) => atMs);
  }
}

const json = restate.serde.json as restate.Serde<unknown>;

function to(service: string, key: string, method: string, parameter?: unknown) {
  return { service, key, method, parameter, inputSerde: json, outputSerde: json };
}

function servicesOf(effects: Effects) {
  const jobs = {
    echo: (context: restate.Context, text: string) => context.run(() => effects.note(text)),
    upload: (context: restate.Context) =>
      context.run("upload the file", () => {
        effects.note("upload");
        return effects.upload.promise;
      }),
    publish: async (context: restate.Context) => {
      await context.genericCall(to("Jobs", "", "upload"));
      await context.run(() => effects.note("publish"));
    },
  };
  const chat = {
    say: (context: restate.ObjectContext, text: string) => context.run(() => effects.note(text)),
  };
  const schedule = async (context: restate.ObjectContext, delay: number) => {
    const dueMs = (await context.date.now()) + delay;
    const sent = context.genericSend({ ...to("Cron", context.key, "execute"), delay });
    context.set("next", { id: await sent.invocationId, dueMs });
  };
  const cron = {
    create: schedule,
    execute: async (context: restate.ObjectContext) => {
      await context.run(() => effects.note(`cron ${context.key}`));
      await schedule(context, 365 * DAY_MS);
    },
    next: restate.handlers.object.shared((context: restate.ObjectSharedContext) =>
      context.get("next"),
    ),
  };
  const subscription = {
    charge: async (context: restate.ObjectContext) => {
      await context.run(() => effects.note(`charge ${context.key}`));
      context.genericSend({ ...to("Subscription", context.key, "charge"), delay: 30 * DAY_MS });
    },
  };
  const signup = {
    run: async (context: restate.WorkflowContext) => {
      const verified = context.promise("verified").get();
      for (;;) {
        await context.run("remind", () => effects.note(`remind ${context.key}`));
        const timer = context.sleep(REMINDER_MS).map(() => false);
        if (await restate.RestatePromise.race([verified.map(() => true), timer])) return "welcome";
      }
    },
    verify: (context: restate.WorkflowSharedContext) => context.promise("verified").resolve(true),
  };
  return [
    restate.service({ name: "Jobs", handlers: jobs }),
    restate.object({ name: "Chat", handlers: chat }),
    restate.object({ name: "Cron", handlers: cron }),
    restate.object({ name: "Subscription", handlers: subscription }),
    restate.workflow({ name: "Signup", handlers: signup }),
  ];
}

export function serveExamples(effects: Effects) {
  return serveServices(servicesOf(effects));
}
