/** Twelve things that people come for. Each is done by mouse, by keyboard and by command. */
import { randomUUID } from "node:crypto";
import type { Night } from "../sample/night.ts";
import { bank, trialOf } from "../sample/night-services.ts";
import type { Task } from "./perform.ts";

const ID = "(inv_\\w+)";

/** Only its input has the number; resolves with its id. */
async function orderThatWaits(night: Night, number: number): Promise<string> {
  const id = await night.send(`Order/${randomUUID().replaceAll(/\d/g, "x")}/run`, {
    order: number,
  });
  await night.until(`waiting id:${id}`, 1);
  return id;
}

async function ended(night: Night, target: string, input: unknown): Promise<string> {
  const id = await night.send(target, input);
  await night.until(`ended id:${id}`, 1);
  return id;
}

export const TASKS: readonly Task[] = [
  {
    name: "Why is order 4711 stuck?",
    async prepare(night, number) {
      await orderThatWaits(night, number);
      return {
        async inConsole(hand) {
          await hand.find(`${number}`);
          await hand.reads("promise “approval”");
        },
        byCommand: (stet) => stet(["invocations", "list", `contains:${number}`], /“approval”/),
      };
    },
  },
  {
    name: "Approve it",
    async prepare(night, number) {
      const id = await orderThatWaits(night, number);
      return {
        async inConsole(hand) {
          await hand.find(`${number}`);
          await hand.openFirstRun();
          await hand.write(hand.page.getByLabel("Its value as JSON"), '"yes"');
          await hand.use(hand.button("Resolve"));
        },
        async byCommand(stet) {
          const [, found = ""] = await stet(["search", `${number}`], new RegExp(`${ID} +Order/`));
          await stet(["resolve", found, '"yes"', "--yes"], /approval is resolved/);
        },
        check: () => night.until(`succeeded id:${id} result:yes`, 1),
      };
    },
  },
  {
    name: "Fix one cause of 300 failures",
    async prepare(night) {
      bank.isUp = false;
      await Promise.all(Array.from({ length: 300 }, (_, id) => night.send("Refunds/pay", id)));
      await night.until("failing service:Refunds", 300);
      bank.isUp = true;
      return {
        async inConsole(hand) {
          const cause = hand.page.getByRole("listitem").filter({ hasText: /300.*ECONNREFUSED/ });
          await hand.use(hand.button("Retry now", cause));
        },
        async byCommand(stet) {
          await stet(["causes", "list"], /300.*Refunds.*ECONNREFUSED/);
          const words = ["invocations", "resume", "failing", "error:ECONNREFUSED", "--yes"];
          await stet(words, /^ID +TARGET\n(?:inv_\w+ +Refunds\/pay\n){300}Resumed 300/);
        },
        check: () => night.until("unfinished service:Refunds", 0),
      };
    },
  },
  {
    name: "Clear a blocked key",
    async prepare(night, number) {
      const key = `sofa-${number}`;
      await night.send(`Inventory/${key}/recount`);
      await Promise.all([1, 2, 3, 4, 5].map((it) => night.send(`Inventory/${key}/reserve`, it)));
      await night.until(`queued key:${key}`, 5);
      return {
        async inConsole(hand) {
          const cause = hand.page.getByRole("listitem").filter({ hasText: key });
          await hand.use(cause.getByRole("link", { name: "See holder" }));
          await hand.use(hand.button("Cancel…"));
          await hand.use(hand.button("Cancel"));
        },
        async byCommand(stet) {
          const holder = new RegExp(`${key}/recount, waiting: ${ID}`);
          const [, id = ""] = await stet(["services", "status", "Inventory"], holder);
          await stet(["invocations", "cancel", id, "--yes"], /Cancelled 1/);
        },
        check: () => night.until(`succeeded key:${key}`, 5),
      };
    },
  },
  {
    name: "Change a state",
    async prepare(night, number) {
      const object = `Inventory/lamp-${number}`;
      await ended(night, `${object}/reserve`, 1);
      return {
        async inConsole(hand) {
          await hand.find(object);
          await hand.use(hand.page.getByRole("button", { name: "Change" }).nth(1));
          await hand.write(hand.page.getByLabel("New value of left"), "7500");
          await hand.use(hand.button("Compare, then save"));
          await hand.use(hand.button("Save"));
          await hand.button("Save").waitFor({ state: "detached" });
        },
        byCommand: (stet) => stet(["state", "set", object, "left", "7500", "--yes"], /is 7500 now/),
        async check() {
          const id = await ended(night, `${object}/reserve`, 0);
          await night.until(`id:${id} result:7500`, 1);
        },
      };
    },
  },
  {
    name: "Send again with a different input",
    async prepare(night, number) {
      const order = `o-${number}`;
      await ended(night, "Orders/check", { id: order, lines: [] });
      const input = JSON.stringify({ id: order, lines: ["tea"] });
      return {
        async inConsole(hand) {
          await hand.find(order);
          await hand.openFirstRun();
          await hand.use(hand.button("Run again…"), "r");
          await hand.write(hand.page.getByLabel("Input", { exact: true }), input);
          await hand.use(hand.button("Run again"));
        },
        async byCommand(stet) {
          const [, id = ""] = await stet(["search", order], new RegExp(ID));
          await stet(["invocations", "rerun", id, "--input", input, "--yes"], new RegExp(ID));
        },
        check: () => night.until(`succeeded contains:${order}`, 1),
      };
    },
  },
  {
    name: "Find the slowest step of a handler",
    async prepare(night, number) {
      await ended(night, "Parcels/ship", number);
      return {
        async inConsole(hand) {
          await hand.find("Parcels");
          await hand.reads("Its slowest step is book courier");
        },
        byCommand: (stet) =>
          stet(["services", "timing", "Parcels/ship"], /STEP.*\n(?:between.*\n)?run book courier/),
      };
    },
  },
  {
    name: "Remove an old deployment that still has runs",
    async prepare(night, number) {
      const service = `Trial${number}`;
      const old = await night.startTrials(service, 3);
      const next = await night.deploy([trialOf(service)]);
      return {
        async inConsole(hand) {
          await hand.goTo("Deployments");
          const card = hand.page.getByRole("region", { name: old });
          await hand.use(hand.button("Move to the newest code…", card));
          await hand.reads("3 unfinished runs would continue");
          await hand.use(hand.button("Move 3 runs", card));
          await card.getByText("Can be removed").waitFor();
          await hand.use(hand.button("Remove…", card));
          await hand.use(hand.button("Remove", card));
          await card.waitFor({ state: "detached" });
        },
        async byCommand(stet) {
          await stet(["deployments", "list", "--extra"], new RegExp(`${old}.*Draining +3`));
          const move = ["resume", `deployment:${old}`, "--deployment", "latest", "--yes"];
          await stet(["invocations", ...move], /Resumed 3/);
          await stet(["deployments", "remove", old, "--yes"], /Removed/);
        },
        check: () => night.until(`waiting deployment:${next}`, 3),
      };
    },
  },
  {
    name: "Why did last night's report not run?",
    async prepare(night, number) {
      const name = `report-${number}`;
      await night.ask("POST /stet/schedules", { name, call: "Reports/nightly", cron: "0 3 1 1 *" });
      await night.ask(`POST /stet/schedules/${name}/trigger`);
      return {
        async inConsole(hand) {
          const cause = hand.page.getByRole("listitem").filter({ hasText: name });
          await hand.use(cause.getByRole("link", { name: "Open schedule" }));
          const panel = hand.page.getByRole("complementary", { name: "Schedule" });
          await panel.getByText("the warehouse database is read-only").first().waitFor();
        },
        byCommand: (stet) => stet(["schedules", "show", name], /failed.*database is read-only/),
      };
    },
  },
  {
    name: "Share a view",
    async prepare(night, number) {
      const [name, words] = [`refunds-${number}`, "service:Refunds"];
      return {
        async inConsole(hand) {
          await hand.find(words);
          await hand.use(hand.button("Save this view"), "S");
          await hand.write(hand.page.getByRole("dialog").getByLabel("Name"), name);
          await hand.use(hand.button("Save"), "Enter");
          await hand.reads(`/ui/views/${name}`);
        },
        byCommand: (stet) => stet(["views", "save", name, words], /\/ui\/views\/refunds-/),
        async check() {
          type Views = { views: { name: string; link: string }[] };
          const { views } = await night.ask<Views>("GET /stet/views");
          const link = views.find((view) => view.name === name)?.link;
          if (link !== "invocations?show=service%3ARefunds") throw new Error(`It leads to ${link}`);
        },
      };
    },
  },
  {
    name: "What was the state before this run?",
    async prepare(night, number) {
      const reserve = (amount: number) => ended(night, `Inventory/desk-${number}/reserve`, amount);
      await reserve(-8_900);
      const id = await reserve(1);
      await reserve(1);
      return {
        async inConsole(hand) {
          await hand.find(id);
          const card = hand.page.locator("section", { hasText: "State before this run" }).last();
          await card.getByText("9000").waitFor();
        },
        byCommand: (stet) => stet(["state", "before", id], /left +9000/),
      };
    },
  },
  {
    name: "Which runs would break with the new code?",
    async prepare(night, number) {
      const service = `Signup${number}`;
      await night.startTrials(service, 3);
      const uri = await night.serve([trialOf(service, "send welcome mail")]);
      return {
        async inConsole(hand) {
          await hand.goTo("Deployments");
          await hand.write(hand.page.getByLabel("New deployment"), uri);
          await hand.use(hand.button("Look at it"), "Enter");
          await hand.use(hand.button("Which runs would break?"));
          await hand.reads("3 of 3 unfinished runs would break");
        },
        byCommand: (stet) => stet(["replay", "--deployment", uri], /\/run +3 +3\n/),
      };
    },
  },
];
