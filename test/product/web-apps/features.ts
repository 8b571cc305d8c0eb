/** The features of a shop, which work alike in development and in production. */
import { deepStrictEqual, match, strictEqual } from "node:assert";
import { deliverWebhook } from "../../../docs/examples/shop-provider/provider.ts";
import { passed } from "../agent/checks.ts";
import { shows } from "../agent/tab.ts";
import type { Customer } from "./customer.ts";
import { APP, shell, until } from "./machine.ts";
import { count, hold, whenRequested } from "./provider.ts";
import type { Shop } from "./shops.ts";

export const ONCE = { requests: 1, effects: 1 };

export async function useFeatures(shop: Shop, customer: Customer, rows: number): Promise<void> {
  const releaseCoupon = hold("/coupons");
  const welcomed = await customer.subscribe("first@example.com");
  releaseCoupon();
  await whenRequested("/mails", "first@");
  passed("a form starts a job, and does not wait for it");
  const bounced = await customer.subscribe("nobody@bounce.example");

  const order = await customer.order();
  strictEqual((await deliverWebhook(order, "another secret")).status, 401);
  const unsigned = { method: "POST", body: JSON.stringify({ order, payment: "none" }) };
  strictEqual((await fetch(`${APP}/api/webhooks/payments`, unsigned)).status, 401);
  await customer.pay(order);
  strictEqual((await deliverWebhook(order)).status, 204);
  passed("a signed webhook resumes the order; a wrong or missing signature is refused");

  match(await shell("stet schedules list"), /0 3 \* \* \*/);
  await shell(`stet schedules trigger ${shop.schedule}`);
  await whenRequested("/payouts");
  passed("the nightly job has its schedule, and runs");

  const releaseRows = hold("/products", rows / 2);
  const page = await customer.startImport("Sencha", rows);
  await whenRequested("/products", "", rows / 2);
  await page.reload();
  await shows(page, `of ${rows} done, 1 failed`);
  await customer.picture(page, "import-running");
  releaseRows();
  await customer.finishImport(page, rows);
  passed(
    `an import of ${rows} rows shows its progress, also after a reload, and names its bad row`,
  );

  const read = async (url: string) => (await fetch(url)).text();
  await until("the marked row", async () => (await read(bounced)).includes("could not mail you"));
  match(await read(welcomed), /Your coupon is on its way/);
  deepStrictEqual(count("/mails", "bounce"), { requests: 3, effects: 1 });
  passed("a job fails for good after three attempts, and marks its row");

  await whenRequested("/mails", order);
  deepStrictEqual(count("/coupons"), { requests: 2, effects: 2 });
  deepStrictEqual(
    [count("/mails", "first@"), count("/mails", order), count("/payments"), count("/shipments")],
    [ONCE, ONCE, ONCE, ONCE],
  );
  deepStrictEqual(count("/products"), { requests: rows - 1, effects: rows - 1 });
  passed("the provider got each request once, though it delivered its webhook twice");
}
