import { SECRET_MASK } from "#base/secret";
import { type OptionsWithSecrets, wrapSecretOptions } from "#base/secret-options";
import { settingCodec, textList } from "./leaf.ts";
import { secret } from "./secret-leaf.ts";
import { ValueError } from "./value-error.ts";

const ACCEPTED = "a list of tables, each with its own name, brokers, and properties of librdkafka";
const SHOWN = /^(name|brokers|security\.protocol|sasl\.mechanisms?|\w+\.id|.*\.(location|ms))$/;

export interface ConfiguredKafkaCluster {
  readonly name: string;
  readonly properties: OptionsWithSecrets;
}

/**
 * The codec of `[[ingress.kafka-clusters]]`. It prints only properties that are known not to be
 * secret.
 */
export function kafkaClustersSetting(): ReturnType<
  typeof settingCodec<readonly ConfiguredKafkaCluster[]>
> {
  return settingCodec<readonly ConfiguredKafkaCluster[]>(
    ACCEPTED,
    (value) => {
      if (!Array.isArray(value)) throw new ValueError(ACCEPTED, "no list");
      const clusters = value.map(readCluster);
      const names = clusters.map(({ name }) => name);
      if (new Set(names).size < names.length) throw new ValueError(ACCEPTED, names.join(", "));
      return clusters;
    },
    (clusters) => clusters.map(printCluster),
  );
}

// Parses the table of one Kafka cluster. Errors never quote the table, since it may hold a
// password.
function readCluster(table: unknown): ConfiguredKafkaCluster {
  const { name, brokers, ...others } = (table ?? {}) as Record<string, unknown>;
  if (typeof name !== "string" || name === "") throw new ValueError(ACCEPTED, "one without name");
  const properties = Object.fromEntries(flatten(others, ""));
  if (brokers !== undefined)
    properties["metadata.broker.list"] = textList().parse(brokers).join(",");
  if (!properties["metadata.broker.list"] && !properties["bootstrap.servers"]) {
    throw new ValueError(ACCEPTED, `${name} without brokers`);
  }
  return { name, properties: wrapSecretOptions(properties) };
}

/**
 * Flattens nested tables into dotted names, since TOML reads unquoted `sasl.username = …` as
 * nested.
 */
function flatten(table: object, prefix: string): [string, string][] {
  return Object.entries(table).flatMap(([name, value]): [string, string][] => {
    if (typeof value === "object" && value !== null && !Array.isArray(value)) {
      return flatten(value, `${prefix}${name}.`);
    }
    return [
      [
        prefix + name,
        value === ""
          ? ""
          : [value]
              .flat()
              .map((each) => secret().parse(each).reveal())
              .join(","),
      ],
    ];
  });
}

function printCluster({ name, properties }: ConfiguredKafkaCluster): object {
  const { "metadata.broker.list": list, ...others } = properties;
  const all = Object.entries({
    name,
    ...(list && { brokers: String(list).split(",") }),
    ...others,
  });
  const isShown = (key: string) => SHOWN.test(key) || key === "bootstrap.servers";
  return Object.fromEntries(all.map(([key, value]) => [key, isShown(key) ? value : SECRET_MASK]));
}
