import { drizzle } from "drizzle-orm/libsql";
import { integer, sqliteTable, text } from "drizzle-orm/sqlite-core";

if (!process.env.DATABASE_URL) throw new Error("Set DATABASE_URL, as in .env.example");
export const database = drizzle(process.env.DATABASE_URL);

export const subscribers = sqliteTable("subscribers", {
  id: text().primaryKey(),
  email: text().notNull(),
  /** The reason why the welcome mail has failed for good. */
  failure: text(),
});

export const purchases = sqliteTable("purchases", {
  id: text().primaryKey(),
  product: text().notNull(),
  cents: integer().notNull(),
});
