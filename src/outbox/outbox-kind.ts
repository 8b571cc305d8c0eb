import { invalidSubscription } from "#subscriptions/sink";
import type { SourceKind } from "#subscriptions/source";
import { Database, reasonOf } from "./database.ts";
import { type OutboxOptions, OutboxReader, STREAM } from "./outbox-reader.ts";
import { type OutboxSettings, readSettings } from "./outbox-settings.ts";
import { OutboxTable } from "./outbox-table.ts";

/** Tables in PostgreSQL whose rows are calls. */
export function outboxKind(options: OutboxOptions): SourceKind {
  const count = async (settings: OutboxSettings) => {
    const database = new Database(settings, options.network);
    try {
      return await (await OutboxTable.open(database, settings)).count();
    } finally {
      await database.close();
    }
  };
  return {
    runsOn: "one-node",
    namesTargets: true,
    async check(wanted) {
      const settings = readSettings(wanted);
      await count(settings).catch((error: unknown) => {
        throw invalidSubscription(`cannot use ${settings.source}: ${reasonOf(error)}`);
      });
      return settings;
    },
    start: (subscription, intake) => new OutboxReader(readSettings(subscription), intake, options),
    async measure(subscription) {
      return [{ stream: STREAM, offset: undefined, ...(await count(readSettings(subscription))) }];
    },
  };
}
