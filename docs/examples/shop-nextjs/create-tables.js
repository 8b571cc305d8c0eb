// This script stands in for your migrations.
import { createClient } from "@libsql/client";

await createClient({ url: process.env.DATABASE_URL }).executeMultiple(`
  CREATE TABLE IF NOT EXISTS subscribers (id TEXT PRIMARY KEY, email TEXT NOT NULL, failure TEXT);
  CREATE TABLE IF NOT EXISTS purchases (
    id TEXT PRIMARY KEY, product TEXT NOT NULL, cents INTEGER NOT NULL
  );
`);
