import { Webhook, WebhookVerificationError } from "standardwebhooks";
import { z } from "zod";
import { client } from "@/lib/client";
import type { order, shop } from "@/lib/jobs";

const Payment = z.object({ order: z.string(), payment: z.string() });

export async function POST(request: Request) {
  const secret = process.env.WEBHOOK_SECRET;
  if (!secret) throw new Error("Set WEBHOOK_SECRET, as in .env.example");
  const headers = Object.fromEntries(request.headers);
  try {
    const event = Payment.parse(new Webhook(secret).verify(await request.text(), headers));
    // Stet has stored the call when `send` returns. A repeated delivery joins the first.
    const workflow = client.workflows<typeof order>("Order").get(event.order);
    const once = { idempotencyKey: headers["webhook-id"] };
    await workflow.send.paid(event.payment, once);
    await client.service<typeof shop>("Shop").send.receipt(event.order, once);
    return new Response(null, { status: 204 });
  } catch (error) {
    if (!(error instanceof WebhookVerificationError)) throw error;
    return new Response(error.message, { status: 401 });
  }
}
