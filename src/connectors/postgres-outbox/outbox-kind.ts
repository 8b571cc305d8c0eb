import { invalidSubscriptionError } from "#connectors/subscriptions/sink";
import type { SourceKind } from "#connectors/subscriptions/source";
import { ServerError } from "#core/errors/index";
import { formatAllows } from "#core/records/formats";
import { databaseErrorMessage } from "./database.ts";
import { OUTBOX_STREAM, type OutboxOptions, OutboxReader } from "./outbox-reader.ts";
import { type OutboxSettings, parseOutboxSettings } from "./outbox-settings.ts";
import { OutboxTable } from "./outbox-table.ts";
import { FORMAT_GATED_OPTIONS } from "./parameters.ts";
import { connectToPrimary } from "./primary.ts";

/** Creates the source kind for outboxes: PostgreSQL tables whose rows become calls. */
export function createOutboxSourceKind(options: OutboxOptions): SourceKind {
  const count = async (settings: OutboxSettings) => {
    const primary = await connectToPrimary(settings, options.network);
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
    wayIn: "outbox",
    runsOn: "one-node",
    namesTargets: true,
    async check(wanted, format) {
      const settings = parseOutboxSettings(wanted);
      const { servers, sslMode } = settings;
      if (servers.length > 1 && !formatAllows(format, "outbox-hosts"))
        throw tooEarly("Several hosts");
      if (
        (sslMode === "allow" || sslMode === "prefer") &&
        !formatAllows(format, "outbox-fallbacks")
      ) {
        throw tooEarly("The modes allow and prefer of sslmode");
      }
      const later = FORMAT_GATED_OPTIONS.filter((name) => name in settings.options);
      if (later.length > 0 && !formatAllows(format, "outbox-parameters")) {
        throw tooEarly(`Options such as ${later.join(" and ")}`);
      }
      if (sslMode === "verify-ca" && settings.options["sslrootcert"] === undefined) {
        throw invalidSubscriptionError(
          "sslmode=verify-ca needs sslrootcert, since anyone can get a certificate from a public " +
            "authority. Give the certificate of your authority, or use verify-full",
        );
      }
      await count(settings).catch((error: unknown) => {
        throw invalidSubscriptionError(
          `cannot use ${settings.source}: ${databaseErrorMessage(error)}`,
        );
      });
      return settings;
    },
    start: (subscription, intake) =>
      new OutboxReader(parseOutboxSettings(subscription), intake, options),
    async measure(subscription) {
      return [
        {
          stream: OUTBOX_STREAM,
          offset: undefined,
          ...(await count(parseOutboxSettings(subscription))),
        },
      ];
    },
  };
}

function tooEarly(what: string): ServerError {
  const text = `${what} need all nodes on this version: run "stet cluster finish-upgrade"`;
  return new ServerError("UPGRADE_UNFINISHED", text);
}
