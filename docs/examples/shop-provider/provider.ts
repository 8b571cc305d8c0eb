// Stands in for the services that both shops use: mail, payments, shipping and a catalogue.
//
//   node provider.ts
import { createHmac } from "node:crypto";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import { json } from "node:stream/consumers";

/** The shops have it in base 64, as WEBHOOK_SECRET in `.env.example`. */
const SECRET = "only for the mock provider";
const SHOP = "http://localhost:3000";
const PAYMENT_PAGE = `<!doctype html><title>Mock provider</title>
<form method="post" style="font: 1.1rem system-ui; margin: 20vh auto; text-align: center">
<h1>Mock provider</h1><p>This payment costs nothing.</p>
<button style="font: inherit; padding: 0.5rem 3rem">Pay</button></form>`;

export interface ProviderRequest {
  readonly path: string;
  readonly idempotencyKey: string;
  readonly body: Record<string, unknown>;
}

/** Tells the shop that an order is paid, with a signature as Standard Webhooks defines it. */
export function deliverWebhook(order: string, secret = SECRET): Promise<Response> {
  const [id, time] = [`event_${order}`, String(Math.floor(Date.now() / 1_000))];
  const body = JSON.stringify({ order, payment: `pay_${order}` });
  const signature = createHmac("sha256", secret).update(`${id}.${time}.${body}`).digest("base64");
  return fetch(`${SHOP}/api/webhooks/payments`, {
    method: "POST",
    headers: {
      "webhook-id": id,
      "webhook-timestamp": time,
      "webhook-signature": `v1,${signature}`,
    },
    body,
  });
}

/** Listens on port 4000. It answers each request of a shop once `onRequest` has ended. */
export function startProvider(onRequest: (request: ProviderRequest) => unknown): Server {
  async function answer(request: IncomingMessage, response: ServerResponse): Promise<unknown> {
    const path = request.url ?? "";
    const order = /^\/pay\/([\w-]+)$/.exec(path)?.[1];
    if (request.method === "GET") {
      return response.setHeader("content-type", "text/html").end(PAYMENT_PAGE);
    }
    if (order !== undefined) {
      const { ok, status } = await deliverWebhook(order);
      if (!ok) throw new Error(`The shop has answered the webhook with ${status}`);
      return response.writeHead(303, { location: `${SHOP}/orders/${order}` }).end();
    }
    const idempotencyKey = String(request.headers["idempotency-key"]);
    const body = (await json(request)) as ProviderRequest["body"];
    await onRequest({ path, idempotencyKey, body });
    const bounces = path === "/mails" && String(body["email"]).endsWith("@bounce.example");
    if (bounces) return response.writeHead(502).end();
    const id = createHmac("sha256", path).update(idempotencyKey).digest("hex").slice(0, 8);
    const result = path === "/payments" ? `http://localhost:4000/pay/${body["order"]}` : id;
    return response.end(JSON.stringify(result));
  }
  return createServer((request, response) => {
    answer(request, response).catch((error) => response.writeHead(500).end(String(error)));
  }).listen(4_000, "127.0.0.1");
}

if (import.meta.main) {
  startProvider(({ path, body }) => console.log(path, JSON.stringify(body)));
  console.log("The mock provider listens on port 4000, and prints what a shop asks of it");
}
