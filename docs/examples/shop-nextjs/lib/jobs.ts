import { eq } from "drizzle-orm";
import * as stet from "stet-library";
import { database, purchases, subscribers } from "./database";
import { post } from "./provider";

interface Signup {
  id: string;
  email: string;
}

export const shop = stet.service({
  name: "Shop",
  scope: "none",
  retry: { maxAttempts: 3 },
  handlers: {
    // A job without steps runs from its start in each attempt.
    receipt: async (_context, id: string) => {
      const [purchase] = await database.select().from(purchases).where(eq(purchases.id, id));
      if (!purchase) throw new stet.TerminalError(`There is no purchase ${id}`);
      await post("/mails", id, { email: "books@example.com", subject: "Receipt", ...purchase });
    },
    welcome: stet.handler(
      {
        // The delays are short, so that you can watch the job fail.
        retry: { maxAttempts: 3, initialInterval: { seconds: 1 } },
        onFailure: async (_context, { id }: Signup, { message }) => {
          await database
            .update(subscribers)
            .set({ failure: message })
            .where(eq(subscribers.id, id));
        },
      },
      async (context, { id, email }: Signup) => {
        const coupon = await context.step("create coupon", () => post("/coupons", id, { email }));
        const mail = { email, subject: "Welcome", coupon };
        await context.step("send mail", () => post("/mails", id, mail));
      },
    ),
    payOut: stet.handler({ schedule: { cron: "0 3 * * *", zone: "UTC" } }, async (context) => {
      const id = context.rand.uuidv4();
      await context.step("pay out", () => post("/payouts", id, {}));
    }),
  },
});

export interface OrderStatus {
  product: string;
  paymentUrl: string;
  isPaid?: boolean;
  parcel?: string;
}

export const order = stet.workflow({
  name: "Order",
  scope: "none",
  state: stet.state<{ status: OrderStatus }>(),
  handlers: {
    run: async (context, { product, cents }: { product: string; cents: number }) => {
      const id = context.key;
      const paymentUrl = await context.step("request payment", () =>
        post("/payments", id, { order: id, cents }),
      );
      context.set("status", { product, paymentUrl });
      const payment = await context.promise<string>("payment");
      context.set("status", { product, paymentUrl, isPaid: true });
      const shipment = { order: id, payment, speed: "standard" };
      const parcel = await context.step("ship", () => post("/shipments", id, shipment));
      context.set("status", { product, paymentUrl, isPaid: true, parcel });
    },
    paid: stet.shared((context, payment: string) =>
      context.promise<string>("payment").resolve(payment),
    ),
    status: stet.shared((context) => context.get("status")),
  },
});

export type Row = Record<string, string>;

const importRow = stet.task({ name: "ImportRow", scope: "none" }, async (context, row: Row) => {
  if (!row.name || !/^\d+$/.test(row.cents))
    throw new stet.TerminalError("It needs a name, and a price in cents");
  const id = context.rand.uuidv4();
  await context.step("save product", () => post("/products", id, row));
});

export const productImport = stet.workflow({
  name: "Import",
  scope: "none",
  handlers: {
    run: async (context, rows: Row[]) => {
      const progress = `imports/${context.key}`;
      const results = await context.fanOut(importRow, rows, { concurrency: 5, progress });
      return results.flatMap((result, index) =>
        result.ok ? [] : [`Row ${index + 1}: ${result.error.message}`],
      );
    },
    progress: stet.shared((context) =>
      context.stream<stet.Progress>(`imports/${context.key}`).share(),
    ),
  },
});

export const services = [shop, order, productImport, importRow];
