import { ServerError } from "#errors";
import { allows } from "#records/formats";
import { invalidSubscription } from "#subscriptions/sink";
import type { SourceKind } from "#subscriptions/source";
import { reasonOf } from "./database.ts";
import { type OutboxOptions, OutboxReader, STREAM } from "./outbox-reader.ts";
import { type OutboxSettings, readSettings } from "./outbox-settings.ts";
import { OutboxTable } from "./outbox-table.ts";
import { findPrimary } from "./primary.ts";

/** Tables in PostgreSQL whose rows are calls. */
export function outboxKind(options: OutboxOptions): SourceKind {
  const count = async (settings: OutboxSettings) => {
    const primary = await findPrimary(settings, options.network);
    try {
      const table = await OutboxTable.open(primary, settings);
      const hiding = await table.findHiding(settings);
      if (hiding !== undefined) throw new Error(hiding);
      return await table.count();
    } finally {
      await primary.database.close();
    }
  };
  return {
    runsOn: "one-node",
    namesTargets: true,
    async check(wanted, format) {
      const settings = readSettings(wanted);
      if (settings.servers.length > 1 && !allows(format, "outbox-hosts")) {
        const text =
          'Several hosts need all nodes on this release: run "stet cluster finish-upgrade"';
        throw new ServerError("UPGRADE_UNFINISHED", text);
      }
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
