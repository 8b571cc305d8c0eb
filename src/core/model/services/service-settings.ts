/** Maps each type of setting to the type of its values in memory. */
interface SettingValues {
  readonly boolean: boolean;
  /** A non-negative integer. */
  readonly count: number;
  readonly duration: number;
  /** One of the setting's `words`. */
  readonly word: string;
  /** Fields in the syntax of `parseAboutFields`. There are none by default. */
  readonly fields: string;
  /** Overrides the metadata `stet.<name>`. An empty text removes that metadata. */
  readonly text: string;
}

/**
 * A setting of a service. Its deployment or an operator can set it, and the configuration can set
 * it for all services. To add one, add a row to `SETTINGS` and a default to the configuration.
 * Discovery, the registry, the admin API, the console and the commands all read that table.
 */
interface ServiceSetting {
  readonly key: string;
  readonly type: keyof SettingValues;
  readonly words?: readonly string[];
  /** The name in the admin API, the console and commands. */
  readonly name: string;
  /** The name in a deployment's manifest. Absent if deployments set it through metadata. */
  readonly manifestName?: string;
  readonly description: string;
  /** Whether the configuration can cap the values that deployments and operators set. */
  readonly hasMaximum: boolean;
  /** The setting belongs to a workflow's handler, and has no effect on other services. */
  readonly isForWorkflows?: true;
}

const SETTINGS = [
  {
    // `public` is special: making a service private hides all its handlers, and the server
    // configuration has no default for it.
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
  {
    key: "limit",
    type: "text",
    name: "limit",
    description: "the limit that its calls count against, such as openai/{$.tenant}",
    hasMaximum: false,
  },
  {
    key: "cost",
    type: "text",
    name: "cost",
    description: "what a call reserves, such as tokens={$.maxTokens}",
    hasMaximum: false,
  },
  {
    key: "used",
    type: "text",
    name: "used",
    description: "what the result says was used, such as tokens={$.usage.total}",
    hasMaximum: false,
  },
  {
    key: "concurrency",
    type: "text",
    name: "concurrency",
    description: "how many of its calls may run at a time",
    hasMaximum: false,
  },
  {
    key: "rate",
    type: "text",
    name: "rate",
    description: "how many of its calls may start, such as 500/1m",
    hasMaximum: false,
  },
  {
    key: "priority",
    type: "text",
    name: "priority",
    description: "how urgent its calls are, from 1 (most) to 5",
    hasMaximum: false,
  },
  {
    key: "group",
    type: "text",
    name: "group",
    description: "which calls are combined, such as {$.page}",
    hasMaximum: false,
  },
  {
    key: "debounce",
    type: "text",
    name: "debounce",
    description: "run only the last call, such as quiet=5s, max-wait=1m",
    hasMaximum: false,
  },
  {
    key: "batch",
    type: "text",
    name: "batch",
    description: "join the lists of calls, such as max=100, max-wait=2s",
    hasMaximum: false,
  },
  {
    key: "singleton",
    type: "text",
    name: "singleton",
    description: "what a call does while another is unfinished: join, refuse, replace or next",
    hasMaximum: false,
  },
  {
    key: "expires_after",
    type: "text",
    name: "expires_after",
    description: "how long after its last write the state of an object is removed, or never",
    hasMaximum: false,
  },
  {
    key: "on_expiry",
    type: "text",
    name: "on_expiry",
    description: "the handler that runs before an object expires",
    hasMaximum: false,
  },
  {
    key: "index",
    type: "text",
    name: "index",
    description:
      "values of the state by which objects can be listed, such as status, city=user.city",
    hasMaximum: false,
  },
] as const satisfies readonly ServiceSetting[];

type Setting = (typeof SETTINGS)[number];

/** All settings that a service can have. */
export const SERVICE_SETTINGS: readonly (ServiceSetting & Pick<Setting, "key" | "name">)[] =
  SETTINGS;

/** The keys of the text-valued settings, which are optional because they have no default. */
type TextKey = Extract<Setting, { readonly type: "fields" | "text" }>["key"];

/** A value for each setting. */
export type ServiceOptions = {
  readonly [S in Setting as Exclude<S["key"], TextKey>]: SettingValues[S["type"]];
} & { readonly [Key in TextKey]?: string };

export type SettingValue = SettingValues[keyof SettingValues];

/** Values for any subset of the settings. */
export type PartialServiceOptions = {
  readonly [Key in keyof ServiceOptions]?: ServiceOptions[Key] | undefined;
};

/** The settings that have a default in the configuration. */
export type ConfiguredOptions = Omit<ServiceOptions, "public">;

/** The caps that the configuration puts on settings. Undefined means unlimited. */
export type ServiceOptionCaps = Readonly<
  Record<Extract<Setting, { readonly hasMaximum: true }>["key"], number | undefined>
>;

/** Builds options by calling `valueFor` for each setting, which must return that setting's type. */
export function buildServiceOptions<Value extends SettingValue | undefined>(
  valueFor: (setting: (typeof SERVICE_SETTINGS)[number]) => Value,
): undefined extends Value ? PartialServiceOptions : ServiceOptions {
  const entries = SERVICE_SETTINGS.map((setting) => [setting.key, valueFor(setting)]);
  return Object.fromEntries(entries) as ServiceOptions;
}
