"use server";

import { parse } from "csv-parse/sync";
import { notFound, redirect } from "next/navigation";
import { z } from "zod";
import { client } from "@/lib/client";
import { database, purchases, subscribers } from "@/lib/database";
import type { order, productImport, Row, shop } from "@/lib/jobs";
import { products } from "@/lib/products";

export async function subscribe(form: FormData) {
  const signup = { id: crypto.randomUUID(), email: z.string().parse(form.get("email")) };
  await database.insert(subscribers).values(signup);
  await client.service<typeof shop>("Shop").send.welcome(signup);
  redirect(`/?subscribed=${signup.id}`);
}

export async function buy(form: FormData) {
  const { name, cents } = products.find(({ name }) => name === form.get("product")) ?? notFound();
  const id = crypto.randomUUID();
  await database.insert(purchases).values({ id, product: name, cents });
  await client.workflows<typeof order>("Order").get(id).send.run({ product: name, cents });
  redirect(`/orders/${id}`);
}

export async function startImport(form: FormData) {
  const text = await z.file().parse(form.get("file")).text();
  const rows = parse<Row>(text, {
    bom: true,
    columns: true,
    relaxColumnCount: true,
    relaxQuotes: true,
    skipEmptyLines: true,
  });
  const id = crypto.randomUUID();
  await client.workflows<typeof productImport>("Import").get(id).send.run(rows);
  redirect(`/imports/${id}`);
}
