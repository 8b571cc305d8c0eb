/** Types of settings, with what their values are in memory. */
interface SettingValues {
  readonly boolean: boolean;
  /** A whole number from 0 on. */
  readonly count: number;
  readonly duration: number;
  /** One of `words`. */
  readonly word: string;
  /** As `parseAboutFields` reads them; none unless they are set. */
  readonly fields: string;
}

/**
 * What can be set for a service: by its deployment, by an operator, and for all services by the
 * configuration. A new one is a row here and its default in the configuration; discovery, the
 * registry, the admin API, the console and the commands follow.
 */
interface ServiceSetting {
  readonly key: string;
  readonly type: keyof SettingValues;
  readonly words?: readonly string[];
  /** In the admin API, the console and commands. */
  readonly name: string;
  /** In the manifest of a deployment. */
  readonly manifestName: string;
  readonly description: string;
  /** Whether the configuration can limit what deployments and operators ask for. */
  readonly hasMaximum: boolean;
  /** Set by the handler of a workflow, and without effect on other services. */
  readonly isForWorkflows?: true;
}

const SETTINGS = [
  {
    // A private service hides all its handlers, and the configuration has no default.
    key: "public",
    type: "boolean",
    name: "public",
    manifestName: "ingressPrivate",
    description: "whether clients may call it, or other handlers only",
    hasMaximum: false,
  },
  {
    key: "journalRetentionMs",
    type: "duration",
    name: "journal_retention",
    manifestName: "journalRetention",
    description: "how long the steps are kept after the end",
    hasMaximum: true,
  },
  {
    key: "idempotencyRetentionMs",
    type: "duration",
    name: "idempotency_retention",
    manifestName: "idempotencyRetention",
    description: "how long results are kept for the same idempotency key",
    hasMaximum: true,
  },
  {
    key: "workflowCompletionRetentionMs",
    type: "duration",
    name: "workflow_completion_retention",
    manifestName: "workflowCompletionRetention",
    description: "how long workflows are kept after their end",
    hasMaximum: true,
    isForWorkflows: true,
  },
  {
    key: "inactivityTimeoutMs",
    type: "duration",
    name: "inactivity_timeout",
    manifestName: "inactivityTimeout",
    description: "silence after which a handler is asked to suspend",
    hasMaximum: false,
  },
  {
    key: "abortTimeoutMs",
    type: "duration",
    name: "abort_timeout",
    manifestName: "abortTimeout",
    description: "time after that until its attempt is ended",
    hasMaximum: false,
  },
  {
    key: "about",
    type: "fields",
    name: "about",
    manifestName: "about",
    description: "values of the input that lists show, such as order=$.order.id, amount",
    hasMaximum: false,
  },
] as const satisfies readonly ServiceSetting[];

type Setting = (typeof SETTINGS)[number];

/** The rows of the table. */
export const SERVICE_SETTINGS: readonly (ServiceSetting & Pick<Setting, "key" | "name">)[] =
  SETTINGS;

/** A value for each setting. */
export type ServiceOptions = {
  readonly [S in Setting as Exclude<S["key"], "about">]: SettingValues[S["type"]];
} & { readonly about?: string };

export type SettingValue = SettingValues[keyof SettingValues];

/** The settings that are set. */
export type SetOptions = {
  readonly [Key in keyof ServiceOptions]?: ServiceOptions[Key] | undefined;
};

/** Those that the configuration has a default for. */
export type ConfiguredOptions = Omit<ServiceOptions, "public">;

/** Upper limits of the configuration; undefined is unlimited. */
export type OptionMaxima = Readonly<
  Record<Extract<Setting, { readonly hasMaximum: true }>["key"], number | undefined>
>;

/** Makes a value for each setting, of its type. */
export function mapSettings<Value extends SettingValue | undefined>(
  valueFor: (setting: (typeof SERVICE_SETTINGS)[number]) => Value,
): undefined extends Value ? SetOptions : ServiceOptions {
  const entries = SERVICE_SETTINGS.map((setting) => [setting.key, valueFor(setting)]);
  return Object.fromEntries(entries) as ServiceOptions;
}
