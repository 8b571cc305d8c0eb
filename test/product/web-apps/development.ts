/** Runs a shop under `stet dev`, or the manual's first job in its place. */
import { deepStrictEqual, doesNotMatch, ok, strictEqual } from "node:assert";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { ROOT } from "../../../deploy/packages/places.ts";
import { passed } from "../agent/checks.ts";
import { commandsOf } from "../agent/readme.ts";
import type { Customer } from "./customer.ts";
import { ONCE, useFeatures } from "./features.ts";
import { edit, hasInvocation, prints, shell, start, until } from "./machine.ts";
import { count } from "./provider.ts";
import type { Shop } from "./shops.ts";

const IDLE_MS = 4_000;
const NEW_DJANGO_PROJECT = `.venv/bin/python -m django startproject shop . &&
  .venv/bin/python manage.py migrate`;

export async function develop(shop: Shop, customer: Customer): Promise<void> {
  const [command = ""] = commandsOf(".", "Run it");
  const dev = start(command);
  await prints(dev, "Registered");
  passed(`${command} finds the handlers`);

  const home = await customer.open();
  await customer.picture(home, "home");
  await home.setViewportSize({ width: 375, height: 667 });
  await home.emulateMedia({ colorScheme: "dark" });
  await customer.picture(home, "home-phone");
  await home.close();
  await useFeatures(shop, customer, 30);

  const order = await customer.order();
  edit(shop.jobs, { '"standard"': '"express"', "0 3 * * *": "0 4 * * *" });
  await until("the new schedule", async () => {
    const response = await fetch("http://localhost:9070/stet/schedules");
    return (await response.text()).includes("0 4 * * *");
  });
  await customer.pay(order);
  deepStrictEqual(count("/shipments", "express"), ONCE);
  passed("a hot reload changes the schedule, and a waiting order ends with the new code");

  await sleep(IDLE_MS / 2);
  const before = dev.output.length;
  await sleep(IDLE_MS);
  strictEqual(dev.output.slice(before), "");
  doesNotMatch(dev.output, /Invalid HTTP request| 404 /);
  passed("the log is silent while nothing happens, and has no failed probes");
  await dev.end();
}

/** Writes each block of the shop's section to the file that it names, and runs the commands. */
export async function followManual(shop: Shop): Promise<void> {
  await shell("rm -rf app lib *.py .env");
  if (shop.heading === "Django") await shell(NEW_DJANGO_PROJECT);
  const page = join(ROOT, "docs", "web-apps.md");
  const sections = readFileSync(page, "utf8").split(/^## /m);
  const section = sections.find((text) => text.startsWith(`${shop.heading}\n`)) ?? "";
  for (const [, path = "", code = ""] of section.matchAll(
    /^```(?:ts\n\/\/|python\n#) (\S+)\n(.*?)^```$/gms,
  )) {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, code);
  }
  const [install = "", command = "", request = ""] = commandsOf(
    dirname(page),
    shop.heading,
    "web-apps.md",
  );
  ok(
    commandsOf(".", "Install it").some((each) => each.startsWith(install)),
    `Nothing has run ${install}`,
  );
  const first = start(command);
  await prints(first, "Registered");
  await shell(request);
  await until("the delayed job", () => hasInvocation("scheduled"));
  await first.end();
  const second = start(command);
  await prints(second, "Welcome, you@example.com");
  await until("the job's end", () => hasInvocation("succeeded"));
  strictEqual(`${first.output}${second.output}`.match(/Welcome, you@/g)?.length, 1);
  passed("the manual's first job runs as printed, once, and outlasts Ctrl-C");
}
