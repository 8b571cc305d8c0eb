/** The command lines that are compared: every subcommand of the official command. */

/** One command line, quoted as in a shell. `{name}` is an id of the scene, or an address. */
export interface CommandLine {
  readonly words: string;
  /** Why the official command prints something else with Stet. */
  readonly differs?: string;
  /** Why `stet` ends or names something else. */
  readonly ours?: string;
  /** What the editor finds and writes. */
  readonly editor?: readonly [find: string, replacement: string];
}

const BACKING_OFF = "Stet calls a long wait after a failure backing-off, the original ready";
const WAITING = "Stet says how many wait for a key, which the original does not any more";
const REACHED = "Stet says more about what may be wrong";
const TRIED = "the original forgets on which deployment an invocation has failed";
const ATTEMPTS = "the original sometimes takes two attempts until a handler waits";
const ENDED = "names no invocations that have ended";

/** In an order in which each finds what it needs; reads come before changes. */
export const COMMAND_LINES: readonly CommandLine[] = [
  { words: "whoami" },
  { words: "services list" },
  { words: "services list --public-only --extra" },
  { words: "svc describe Account" },
  { words: "services describe Nope" },
  { words: "services status", differs: `${WAITING}; ${BACKING_OFF}`, ours: ENDED },
  { words: "services status Account", differs: WAITING },
  { words: "services config view Mailer" },
  { words: "services config patch Mailer --journal-retention 2h" },
  { words: "services config patch Mailer --journal-retention 2h --public false -y" },
  { words: "services config patch Mailer --public true -y" },
  { words: "services config patch Mailer --journal-retention soon -y" },
  { words: "services config edit Mailer -y", editor: ["2h", "3h"] },
  { words: "deployments list" },
  { words: "dp list --extra" },
  { words: "deployments describe {deployment} --extra" },
  { words: "deployments describe {unknown-deployment}" },
  { words: "deployments register {uri} -y" },
  { words: "deployments register {closed} -y", differs: REACHED },
  { words: "invocations list", differs: BACKING_OFF },
  { words: "invocations list --all --service Mailer --oldest-first", differs: BACKING_OFF },
  { words: "invocations list --service Account --key ada,bob --status suspended,pending" },
  { words: "invocations list --completion-result failure --limit 1" },
  { words: "invocations list --virtual-objects-only --handler hold" },
  { words: "invocations list --zombie" },
  { words: "invocations list --deployment {deployment} --all --limit 1", differs: TRIED },
  { words: "invocations list --status bogus" },
  { words: "invocations describe {waiting}" },
  { words: "invocations describe {sent}" },
  { words: "invocations describe {unknown-invocation}" },
  { words: "invocations cancel {waiting}" },
  { words: "invocations cancel Mailer/wait -y" },
  { words: "invocations cancel Nothing -y" },
  { words: "vqueues list" },
  { words: "invocations purge {sent} -y" },
  { words: "invocations restart-as-new {refused} -y" },
  { words: "invocations pause Account/bob -y" },
  { words: "invocations resume Account/bob/hold -y --deployment latest" },
  { words: "-y invocations kill {signup}" },
  { words: "invocations cancel --kill {scheduled} -y" },
  { words: "state get Account ada" },
  { words: "state get Account ada --plain" },
  { words: "state get Account ada --binary" },
  { words: "state get Account nobody" },
  { words: "state get Mailer ada" },
  { words: `state patch Account ada -p '[{"op":"replace","path":"/sum","value":7}]' -y` },
  { words: "state edit Account ada -y", editor: ["7", "8"] },
  { words: "state clear Account/ada -y" },
  { words: "state clear Nope -y" },
  {
    words: `sql "SELECT id, target FROM sys_invocation WHERE status = 'completed' ORDER BY target"`,
  },
  { words: "sql --json 'SELECT name, revision, public FROM sys_service ORDER BY name'" },
  { words: "sql --jsonl 'SELECT name, revision, public FROM sys_service ORDER BY name'" },
  { words: "sql SELECT" },
  { words: "rules list" },
  { words: "rules set * --concurrency 5 --description hello" },
  { words: "rules list --extra" },
  { words: "rules disable *" },
  { words: "rules enable *" },
  { words: "rules set * --unlimited" },
  { words: "rules delete * -y" },
  { words: "rules delete nope/* -y" },
  { words: "vqueues list" },
  { words: "vqueues describe {queue}", differs: ATTEMPTS },
  { words: "kafka-clusters list" },
  { words: "kafka-clusters create -y none bootstrap.servers={broker}" },
  { words: "kafka-clusters describe none" },
  { words: "kafka-clusters patch none --set client.id=b -y" },
  { words: "subscriptions create -y kafka://none/topic service://Mailer/send" },
  { words: "subscriptions list --source kafka://none/topic" },
  { words: "kafka-clusters delete none -y" },
  { words: "kafka-clusters delete none --force -y" },
  { words: "subscriptions list" },
  { words: "subscriptions create -y kafka://none/topic service://Mailer/send" },
  { words: "subscriptions describe {unknown-subscription}" },
  { words: "subscriptions delete {unknown-subscription} -y" },
  { words: "deployments register {newer} -y" },
  { words: "deployments register {uri} --force -y" },
  { words: "deployments remove {deployment} -y" },
  { words: "deployments remove {deployment} --force -y" },
  { words: "completions generate bash" },
];
