import { SERVER_FLAGS } from "#cli/server-flags";
import { hasNoEffect } from "#platform/config/foreign-keys";
import { INHERITED_LISTENER_KEYS, inheritSettings } from "#platform/config/inherit";
import { invocationShape } from "#platform/config/invocation-section";
import { WELL_KNOWN_VARIABLES } from "#platform/config/layers";
import { DEFAULT_PORT_NUMBERS, resolveListener } from "#platform/config/listener";
import { nodeShape } from "#platform/config/node-section";
import { fileSchema, KNOWN_KEYS, type KnownKey } from "#platform/config/schema";
import { telemetryShape } from "#platform/config/telemetry-section";
import { sentence, table, wrap } from "./markdown.ts";

const INTRODUCTION = `# Configuration

Set values in the configuration file (\`--config-file\`, or the variable \`STET_CONFIG\`), in
variables, or with flags of \`stet server\`. A variable overrides the file, and a flag overrides
both. \`stet server --dump-config\` prints the effective values. Restart the node after a change. A
node with an unknown key does not start, and names the key that you probably meant.
[Keys of earlier versions of Restate](differences.md#settings) are accepted with a warning.

The file is TOML. The part of a key before its last dot is the section:

\`\`\`toml
node-name = "node-1"

[worker.invoker]
abort-timeout = "15m"
\`\`\`

- *Durations* have a unit: \`500ms\`, \`30s\`, \`5m\`, \`1h 30m\`, \`2d\`.
- *Sizes* have a unit: \`64 MiB\`, \`1 GiB\`. Without one they are bytes.
- *Lists* are \`["a", "b"]\` in the file, and \`[a, b]\` in a variable.
- Variables may begin with \`RESTATE_\` instead of \`STET_\`. If two spellings give a key different
  values, the node warns and names the one that it uses: \`STET_\` wins.
- The defaults of a package are [presets](../deploy/README.md#your-settings-and-those-of-a-package),
  which every setting overrides.

Each entry ends with the key's variable, flag, type and default. A key without a type takes
a text.`;

/** What most people change, with the reason. */
const FIRST_KEYS: readonly (readonly [key: string, why: string])[] = [
  ["base-dir", "where all data is: best on its own disk"],
  ["node-name", "keeps a node the same after it has moved to another machine or container"],
  ["bind-ip", "who can reach the ports; `127.0.0.1` is only this machine"],
  ["advertised-address", "how the other nodes reach this one"],
  ["default-replication", "how many nodes have each partition: 2 survive the loss of one"],
  ["backup.destination", "where backups go"],
  ["worker.invoker.abort-timeout", "how long a single step may take"],
  ["default-retry-policy.max-attempts", "when a failing invocation is paused"],
  ["default-journal-retention", "how long you can look at what an invocation did"],
  ["ingress.request-size-limit", "how large the input of a call may be"],
];

/** Titles of what stands outside of a section in the file, and of the sections. */
const GROUPS: readonly (readonly [title: string, contains: (key: string) => boolean])[] = [
  ["The node and its cluster", (key) => key in nodeShape || key.startsWith("metadata-client.")],
  ["Retries and retention", (key) => (key.split(".")[0] ?? "") in invocationShape],
  ["Log and metrics", (key) => key in telemetryShape],
  ["Calls", (key) => /^(?:ingress|networking)\./.test(key)],
  ["Admin API and SQL", (key) => key.startsWith("admin.")],
  ["Identity providers", (key) => key.startsWith("identity-providers.")],
  ["Deployments", (key) => key.startsWith("worker.invoker.")],
  ["Snapshots", (key) => key.startsWith("worker.snapshots.")],
  ["Partitions", (key) => /^(?:worker|raft)\./.test(key)],
  ["Other keys", () => true],
];

const WITHOUT_EFFECT = `## Without effect

Stet accepts these keys, so that files for Restate work, but they have no effect in this version.
[Differences to Restate](differences.md#settings) says what to use instead.`;

const DEFAULTS = fileSchema.encode(
  inheritSettings(fileSchema.parse({}), { hostName: "the host name" }),
);

/** Every key, with its variable, its flag, what it takes, and its default. */
export function configurationPage(): string {
  const keys = [...KNOWN_KEYS.values()];
  const effective = keys.filter(({ key }) => !hasNoEffect(key));
  const byGroup = Map.groupBy(effective, ({ key }) => {
    return GROUPS.findIndex(([, contains]) => contains(key));
  });
  const groups = GROUPS.flatMap(([title], index) => {
    const members = byGroup.get(index) ?? [];
    return members.length === 0 ? [] : [`## ${title}`, ...members.map(printKey)];
  });
  // Restate has no section `raft`, so no user looks for those keys.
  const others = keys.filter(({ key }) => hasNoEffect(key) && !key.startsWith("raft."));
  return [INTRODUCTION, firstKeys(), ...groups, WITHOUT_EFFECT, ...others.map(printKey)].join(
    "\n\n",
  );
}

function firstKeys(): string {
  const rows = FIRST_KEYS.map(([key, why]) => {
    if (!KNOWN_KEYS.has(key)) throw new Error(`There is no key ${key}`);
    return [linkTo(key), why];
  });
  return `## The ten that matter most\n\n${table(["key", "decides"], rows)}`;
}

function linkTo(key: string): string {
  return `[${key}](#${key.replaceAll(".", "")})`;
}

/** A shorter description is repeated, since a link would not be quicker to read. */
const REPEATED_LENGTH_MAX = 100;

function meaningOf(key: string, description: string): string {
  const first = [...KNOWN_KEYS.values()].find((other) => other.description === description);
  return first === undefined || first.key === key || description.length <= REPEATED_LENGTH_MAX
    ? wrap(sentence(description))
    : `Like ${linkTo(first.key)}, for this section.`;
}

function printKey({ key, accepted, description }: KnownKey): string {
  const variables = [
    `STET_${key.replaceAll(".", "__").replaceAll("-", "_").toUpperCase()}`,
    ...[...WELL_KNOWN_VARIABLES].filter(([, other]) => other === key).map(([name]) => name),
  ];
  const flag = SERVER_FLAGS.find((candidate) => candidate.key === key);
  const names = [...variables, ...(flag === undefined ? [] : [flag.syntax])];
  const value = defaultOf(key);
  const facts = [
    wrap(`${names.map((name) => `\`${name}\``).join(", ")}${typeOf(accepted)}.`),
    ...(value === undefined ? [] : [`Default: ${value}.`]),
  ];
  return `### ${key}\n\n${meaningOf(key, description)}\n\n${facts.join("\n")}`;
}

/** Turns the phrase with which an error message asks for a value into the name of a type. */
function typeOf(accepted: string): string {
  if (accepted === "a text") return "";
  const type = accepted
    .replace(/^true or false$/, "boolean")
    .replace(/^a whole number of at least 1\b/, "positive integer")
    .replace(/^a whole number/, "integer")
    .replace(/a text with commas between them$/, "comma-separated text")
    .replace(/^an interface and a port/, "interface and port")
    .replace(/^(?:an?|the) /, "");
  return `: ${type}`;
}

function defaultOf(key: string): string | undefined {
  // Its description says how the node chooses a name.
  if (key === "node-name") return undefined;
  const { port = "node", name = "" } = LISTENER_KEY.exec(key)?.groups ?? {};
  if (port !== "node" && INHERITED_LISTENER_KEYS.some((inherited) => inherited === name)) {
    return `that of \`${name}\``;
  }
  let value: unknown = DEFAULTS;
  for (const part of key.split(".")) value = (value as Record<string, unknown> | undefined)?.[part];
  value ??= listenerDefault(port as keyof typeof DEFAULT_PORT_NUMBERS, name);
  return value === undefined
    ? undefined
    : `\`${typeof value === "string" ? value : JSON.stringify(value)}\``;
}

const LISTENER_KEY = /^(?:(?<port>ingress|admin)\.)?(?<name>[a-z-]+)$/;

/** What holds for a port without a value; the keys have none of their own. */
function listenerDefault(port: keyof typeof DEFAULT_PORT_NUMBERS, name: string): unknown {
  const listener = resolveListener({}, DEFAULT_PORT_NUMBERS[port]);
  const defaults: Readonly<Record<string, unknown>> = {
    "bind-ip": listener.host,
    "bind-port": listener.port,
    "listen-mode": listener.listenMode,
    "use-random-ports": false,
  };
  return defaults[name];
}
