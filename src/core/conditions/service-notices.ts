/**
 * The conditions that warn about how users have set up their services. `condition-table.ts`
 * includes them.
 */
const HOUR_MS = 3_600_000;

export const SERVICE_NOTICES = {
  METADATA_IGNORED: {
    component: "partition",
    severity: "notice",
    meaning: "A service that is already registered has wrong metadata",
    action: 'Correct it and register the service again, or replace it with "stet services config"',
  },
  METADATA_UNKNOWN: {
    component: "partition",
    severity: "notice",
    meaning: "A service has metadata that has no effect",
    action: "Correct or remove it, and register the service again",
  },
  LIMIT_UNMATCHED: {
    component: "partition",
    severity: "notice",
    meaning: "Rules and handlers do not name the same limit or unit, so it limits nothing",
    action:
      'Correct the rule with "stet rules set", or the metadata of the handler. ' +
      "To set the rules that code declares, register it with --apply-rules",
  },
  SCHEDULE_NOT_APPLIED: {
    component: "partition",
    severity: "notice",
    meaning: "The schedules differ from those that the registered code declares",
    action:
      "Register the deployment with --apply-rules. If only an old deployment still has the " +
      "service, remove that deployment",
  },
  TEMPLATE_UNMATCHED: {
    component: "partition",
    severity: "notice",
    meaning: "A template of a service does not fit the messages of its contract",
    action: 'Correct the metadata or the contract; "stet contracts show" lists all such templates',
  },
  BUDGET_SPENT: {
    component: "partition",
    severity: "notice",
    meaning: "Calls wait for the next period of a budget",
    action:
      'They continue by themselves then. To let them go now, raise it with "stet rules set", or ' +
      'use "stet rules give-back"',
  },
  // This is no warning, since a rolling upgrade waits for `healthy`, and a pause can last for days.
  INVOCATIONS_PAUSED: {
    component: "invoker",
    severity: "notice",
    meaning: "Retry policies have paused invocations, which wait for an operator",
    action: '"stet invocations list paused" shows them. Fix the cause, and resume or kill them',
    alertAfter: "1m",
  },
  // This is no warning either: a cluster can stay near a maximum for months.
  MAXIMUM_NEAR: {
    component: "cluster",
    severity: "notice",
    meaning: "The cluster has used four fifths of a maximum, beyond which it refuses to add more",
    action: "Remove what you no longer need, with the command that the message names",
    alertAfter: "10m",
  },
  JOURNAL_LONG: {
    component: "invoker",
    severity: "notice",
    meaning: "An unfinished invocation has a long journal, which each of its attempts replays",
    action:
      "It keeps running. Split the handler's loop over several invocations, or record the " +
      "addresses of large results instead of the results: see long-loops.md",
  },
  VALUE_UNREADABLE: {
    component: "invoker",
    severity: "notice",
    meaning: "Stet could not read a value for a limit or group in the last hour",
    action:
      "For a permit, correct what the handler sends to stet.limits. For metadata, correct the " +
      "template or the handler and register it again, or have callers send the value",
    holdsMs: HOUR_MS,
  },
  STREAM_OUTSIDE_SCOPE: {
    component: "invoker",
    severity: "notice",
    meaning: "A handler that runs in a scope has used a stream outside it in the last hour",
    action:
      'If tenants must not share streams, give the service the metadata stet.scope = "confined". ' +
      "Invocations on its earlier deployments stay unconfined until they end",
    holdsMs: HOUR_MS,
  },
  // This is no warning, since a tenant's input can cause it, and must not hold up an upgrade.
  TENANT_MESSAGE_DROPPED: {
    component: "partition",
    severity: "notice",
    meaning:
      "Stet dropped a send, signal, cancellation or awakeable's result in the last hour, because " +
      "its idempotency key or its target belongs to another tenant, or to the backend",
    action:
      "If it should have arrived, send it again after this change. For a send, put the tenant or " +
      "user into the key. For a signal, check its target in the sending handler, and give that " +
      'service stet.scope = "shared", with which it reaches the calls of all tenants',
    holdsMs: HOUR_MS,
  },
} as const;
