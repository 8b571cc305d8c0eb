import type { Command } from "commander";
import { urlPath } from "#base/url-path";
import type { KafkaClusterList, KafkaClusterReply } from "#core/api-types/subscriptions";
import {
  adminCommand,
  type CommandRun,
  commandGroup,
  mutatingCommand,
  watchableCommand,
  withAction,
} from "../command.ts";
import { usageError } from "../operator/operator-error.ts";
import { editText } from "./editor.ts";
import {
  formatProperties,
  type Properties,
  parseKeyValueArguments,
  parseProperties,
  readProperties,
} from "./properties-file.ts";

const NAME = "name of the Kafka cluster";
const FROM_FILE = [
  "-f, --from-file <file>",
  "read key=value lines, or TOML with a table [properties]; - is the standard input",
] as const;
const EDITOR_HELP =
  "# Properties of librdkafka, as key=value. A secret shown as *** keeps its value.\n";

const collect = (word: string, before: readonly string[] = []): string[] => [...before, word];

export function kafkaClusterCommands(): Command {
  return commandGroup("kafka-clusters", "Kafka clusters to read from and write to", [
    listCommand(),
    createCommand(),
    describeCommand(),
    editCommand(),
    patchCommand(),
    deleteCommand(),
  ]).aliases(["kc", "kafkaclusters"]);
}

function listCommand(): Command {
  const command = watchableCommand("list", "list the clusters")
    .alias("ls")
    .option("--source <uri>", "only those with a subscription that reads from there")
    .option("--sink <uri>", "only those with a subscription that calls this handler");
  return withAction<Filter>(command, async (run) => {
    const answer = await findClusters(run);
    const rows = answer.clusters.map(({ name, properties, created_at: createdAt }) => [
      name,
      properties["bootstrap.servers"] ?? properties["metadata.broker.list"],
      run.times.at(createdAt),
    ]);
    run.report(answer, () => run.table(["NAME", "BROKERS", "CREATED"], rows));
    if (rows.length === 0) run.note("There are none: `stet kafka-clusters create` registers one");
  });
}

interface Filter {
  readonly source?: string;
  readonly sink?: string;
}

async function findClusters({ client, options }: CommandRun<Filter>) {
  const all = await client.call<KafkaClusterList>("/kafka-clusters");
  const { source, sink } = options;
  if (source === undefined && sink === undefined) return all;
  const query = new URLSearchParams({ ...(source && { source }), ...(sink && { sink }) });
  const { subscriptions = [] } = await client.call<KafkaClusterReply>(`/subscriptions?${query}`);
  const isRead = ({ name }: KafkaClusterReply) =>
    subscriptions.some((each) => each.source.startsWith(`kafka://${name}/`));
  return { ...all, clusters: all.clusters.filter(isRead) };
}

function createCommand(): Command {
  const command = mutatingCommand("create", "register a cluster")
    .argument("<name>", "a name of your choice, in the form of a host name")
    .argument("[key=value...]", "properties of librdkafka, such as bootstrap.servers=broker:9092")
    .option(...FROM_FILE)
    .option("--edit", "write the properties in your editor");
  return withAction<{ readonly fromFile?: string; readonly edit?: true }>(command, async (run) => {
    const [name = "", ...words] = run.parameters;
    const { fromFile, edit } = run.options;
    const given = {
      ...(fromFile ? await readProperties(fromFile, (text) => run.note(text)) : {}),
      ...parseKeyValueArguments(words),
    };
    const create = async (properties: Properties): Promise<0> => {
      if (run.options.dryRun === true) return reportDryRun(run, name, Object.keys(properties));
      const body = { name, properties };
      const created = await run.client.call<KafkaClusterReply>("/kafka-clusters", {
        method: "POST",
        body,
      });
      return reportCluster(run, created, `Kafka cluster ${name} is registered`);
    };
    return edit ? inEditor(run, { "bootstrap.servers": "", ...given }, create) : create(given);
  });
}

function describeCommand(): Command {
  const command = adminCommand("describe", "show a cluster's properties and subscriptions")
    .alias("get")
    .argument("<name>", NAME);
  return withAction(command, async (run) => {
    const cluster = await fetchCluster(run);
    const properties = run.table(["PROPERTY", "VALUE"], Object.entries(cluster.properties).sort());
    const heading = `Kafka cluster ${cluster.name}, created ${run.times.at(cluster.created_at)}`;
    return reportCluster(run, cluster, [heading, properties, readersOf(run, cluster)].join("\n\n"));
  });
}

function editCommand(): Command {
  const command = mutatingCommand("edit", "change a cluster's properties in your editor");
  return withAction(command.argument("<name>", NAME), async (run) => {
    const cluster = await fetchCluster(run);
    return inEditor(run, cluster.properties, (edited) => update(run, cluster, edited));
  });
}

interface PatchOptions {
  readonly set?: readonly string[];
  readonly unset?: readonly string[];
  readonly fromFile?: string;
}

function patchCommand(): Command {
  const command = mutatingCommand("patch", "set or remove single properties")
    .argument("<name>", NAME)
    .option("--set <key=value>", "set a property; may be repeated", collect)
    .option("--unset <key>", "remove a property; may be repeated", collect)
    .option(FROM_FILE[0], "replace all properties by those of a file, as with create");
  return withAction<PatchOptions>(command, async (run) => {
    const { set = [], unset = [], fromFile } = run.options;
    if (set.length + unset.length === 0 && fromFile === undefined) {
      throw usageError("Say what to change, with --set, --unset or --from-file");
    }
    const cluster = await fetchCluster(run);
    const base =
      fromFile === undefined
        ? cluster.properties
        : await readProperties(fromFile, (text) => run.note(text));
    const all = Object.entries({ ...base, ...parseKeyValueArguments(set) });
    return update(run, cluster, Object.fromEntries(all.filter(([key]) => !unset.includes(key))));
  });
}

function deleteCommand(): Command {
  const command = mutatingCommand("delete", "remove a cluster")
    .aliases(["rm", "remove"])
    .argument("<name>", NAME)
    .option("--force", "also if subscriptions, events or the change feed use it; they then wait");
  return withAction<{ readonly force?: true }>(command, async (run) => {
    const cluster = await fetchCluster(run);
    const prompt = `Remove the Kafka cluster ${cluster.name}?`;
    if (!(await run.agreeTo({ cluster }, () => readersOf(run, cluster), prompt))) return 0;
    const query = run.options.force === true ? "?force=true" : "";
    await run.client.call(`${pathOf(cluster.name)}${query}`, { method: "DELETE" });
    run.report({ name: cluster.name }, `Kafka cluster ${cluster.name} is removed`);
    return 0;
  });
}

function pathOf(name: string): string {
  return urlPath`/kafka-clusters/${name}`;
}

function fetchCluster({ client, parameters: [name = ""] }: CommandRun): Promise<KafkaClusterReply> {
  return client.call<KafkaClusterReply>(`${pathOf(name)}?include_subscriptions=true`);
}

function readersOf(run: CommandRun, { subscriptions = [] }: KafkaClusterReply): string {
  if (subscriptions.length === 0) return "No subscription reads from it";
  const rows = subscriptions.map(({ id, source, sink }) => [id, source, sink]);
  return run.table(["SUBSCRIPTION", "SOURCE", "SINK"], rows);
}

function inEditor(
  run: CommandRun,
  properties: Properties,
  use: (edited: Properties) => Promise<0>,
) {
  const text = EDITOR_HELP + formatProperties(properties);
  return editText(
    { text, extension: "properties", use: (edited) => use(parseProperties(edited, "the file")) },
    run.environment.variables,
  );
}

async function update(
  run: CommandRun,
  cluster: KafkaClusterReply,
  properties: Properties,
): Promise<0> {
  const { name, properties: before } = cluster;
  const keys = Object.keys({ ...before, ...properties });
  const changed = keys.filter((key) => before[key] !== properties[key]);
  if (changed.length === 0) return reportCluster(run, cluster, "Nothing has changed");
  if (run.options.dryRun === true) return reportDryRun(run, name, changed);
  const body = { properties };
  const updated = await run.client.call<KafkaClusterReply>(pathOf(name), { method: "PATCH", body });
  return reportCluster(run, updated, `Changed in ${name}: ${changed.join(", ")}`);
}

/** Reports only the property names, since values may be secrets. */
function reportDryRun(run: CommandRun, name: string, keys: readonly string[]): 0 {
  run.report({ name, changed: keys, dry_run: true }, `Would write to ${name}: ${keys.join(", ")}`);
  return 0;
}

function reportCluster(run: CommandRun, cluster: KafkaClusterReply, text: string): 0 {
  run.report(cluster, text);
  for (const { message } of cluster.info ?? []) run.note(message);
  return 0;
}
