/**
 * The Kafka client properties that Stet supports, under librdkafka's names, and their valid values.
 */
import { SECRET_MASK } from "#base/secret";
import { mapSecretOptions } from "#base/secret-options";
import { ServerError } from "#core/errors/index";

export type KafkaProperties = Readonly<Record<string, string>>;

const PROPERTIES_BYTES_MAX = 256 * 1024;

const MSK_HINT = ". For IAM, use OAUTHBEARER with sasl.oauthbearer.config=provider=msk-iam";

const CHOICES = {
  "security.protocol": ["plaintext", "ssl", "sasl_plaintext", "sasl_ssl"],
  "sasl.mechanism": ["plain", "scram-sha-256", "scram-sha-512", "oauthbearer"],
  "sasl.oauthbearer.method": ["default", "oidc"],
  "enable.sasl.oauthbearer.unsecure.jwt": ["false", "true"],
  "enable.ssl.certificate.verification": ["true", "false"],
  "ssl.endpoint.identification.algorithm": ["https", "none", ""],
  "auto.offset.reset": ["latest", "largest", "end", "earliest", "smallest", "beginning"],
  "isolation.level": ["read_committed", "read_uncommitted"],
  "compression.type": ["none", "gzip", "snappy", "lz4", "zstd"],
  "stet.poison": ["retry", "stop", "dead-letter"],
} as const;

/** The numeric properties, each with its default, lowest and highest value. */
const NUMBERS = {
  "session.timeout.ms": [10_000, 1_000, 3_600_000],
  "heartbeat.interval.ms": [1_000, 100, 3_600_000],
  "socket.timeout.ms": [30_000, 1_000, 300_000],
  "max.partition.fetch.bytes": [256 * 1024, 1, 1_000_000_000],
  "stet.max.batch.bytes": [64 * 1024 * 1024, 1_024, 1024 * 1024 * 1024],
} as const;

const TEXTS = [
  "bootstrap.servers",
  "client.id",
  "group.id",
  "sasl.username",
  "sasl.password",
  "sasl.jaas.config",
  "sasl.oauthbearer.config",
  "sasl.oauthbearer.client.id",
  "sasl.oauthbearer.client.secret",
  "sasl.oauthbearer.token.endpoint.url",
  "sasl.oauthbearer.scope",
  "sasl.oauthbearer.extensions",
  "ssl.ca.location",
  "ssl.ca.pem",
  "ssl.certificate.location",
  "ssl.certificate.pem",
  "ssl.key.location",
  "ssl.key.pem",
  "ssl.key.password",
  "ssl.keystore.location",
  "ssl.keystore.password",
  "stet.dead.letter.topic",
] as const;

type Name = keyof typeof CHOICES | keyof typeof NUMBERS | (typeof TEXTS)[number];

const OTHER_NAMES: Partial<Record<Name, string>> = {
  "bootstrap.servers": "metadata.broker.list",
  "sasl.mechanism": "sasl.mechanisms",
  "compression.type": "compression.codec",
  "max.partition.fetch.bytes": "fetch.message.max.bytes",
};

const KNOWN: ReadonlySet<string> = new Set([
  ...[CHOICES, NUMBERS].flatMap(Object.keys),
  ...TEXTS,
  ...Object.values(OTHER_NAMES),
]);

/** Explanations for commonly used properties that have no effect in Stet. */
const REASONS: readonly (readonly [names: RegExp, reason: string])[] = [
  [/^(enable\.auto\.|auto\.commit\.)/, "Stet commits an offset once its call is durable"],
  [/^(acks|request\.required\.acks)$/, "Stet always waits for all in-sync replicas"],
  [/^ssl\.truststore\./, "give the certificates in PEM, as ssl.ca.location or ssl.ca.pem"],
  [/^(schema\.registry|basic\.auth)\.|serializer$/, "handlers get the bytes of each record"],
];

export function textProperty(properties: KafkaProperties, name: Name): string | undefined {
  const other = OTHER_NAMES[name];
  return properties[name] ?? (other === undefined ? undefined : properties[other]);
}

/**
 * Returns a property's value in lower case, or its first choice if it is unset.
 *
 * @throws ServerError `KAFKA_PROPERTIES_INVALID`
 */
export function enumProperty<Key extends keyof typeof CHOICES>(
  properties: KafkaProperties,
  name: Key,
): (typeof CHOICES)[Key][number] {
  const choices: readonly (typeof CHOICES)[Key][number][] = CHOICES[name];
  const given = textProperty(properties, name);
  const choice = choices.find((each) => given === undefined || each === given.trim().toLowerCase());
  if (choice !== undefined) return choice;
  const hint = given === "AWS_MSK_IAM" ? MSK_HINT : "";
  const supported = choices.filter(Boolean).join(", ");
  throw invalidPropertyError(name, `is '${given}'; Stet supports ${supported}${hint}`);
}

/**
 * Returns a numeric property, or its default if it is unset.
 * @throws ServerError `KAFKA_PROPERTIES_INVALID`
 */
export function numberProperty(properties: KafkaProperties, name: keyof typeof NUMBERS): number {
  const [usual, min, max] = NUMBERS[name];
  const given = textProperty(properties, name);
  const number = Number(given ?? usual);
  if (Number.isInteger(number) && number >= min && number <= max) return number;
  throw invalidPropertyError(name, `is '${given}'; it takes a whole number from ${min} to ${max}`);
}

/**
 * Returns the value of a `name=value` pair in `sasl.oauthbearer.config`. The last occurrence wins.
 */
export function oauthSettingOf(properties: KafkaProperties, name: string): string | undefined {
  const pairs = (properties["sasl.oauthbearer.config"] ?? "").matchAll(/(\w+)\s*=\s*([^\s,]+)/g);
  return [...pairs].findLast((pair) => pair[1] === name)?.[2];
}

/**
 * Parses the bootstrap brokers.
 *
 * @throws ServerError `KAFKA_PROPERTIES_INVALID`
 */
export function parseBootstrapBrokers(
  properties: KafkaProperties,
): { host: string; port: number }[] {
  const listed = (textProperty(properties, "bootstrap.servers") ?? "")
    .split(/[\s,]+/)
    .filter(Boolean);
  if (listed.length === 0) throw invalidPropertyError("bootstrap.servers", "names no broker");
  return listed.map((text) => {
    const [, bracketed, name, port = "9092"] =
      /^(?:\w+:\/\/)?(?:\[([\da-f:.]+)\]|([\w.-]+))(?::(\d{1,5}))?\/?$/i.exec(text) ?? [];
    const host = bracketed ?? name;
    if (host !== undefined && Number(port) > 0 && Number(port) < 65_536) {
      return { host, port: Number(port) };
    }
    // The address may contain a password, which must not appear in the error.
    const shown = text.replace(/[^/]*@/, "");
    throw invalidPropertyError("bootstrap.servers", `has '${shown}', which is not host:port`);
  });
}

/**
 * Refuses Kafka properties whose values no client could use.
 * @throws ServerError `KAFKA_PROPERTIES_INVALID`
 */
export function checkProperties(properties: KafkaProperties): void {
  if (JSON.stringify(properties).length > PROPERTIES_BYTES_MAX) {
    const text = `The properties are larger than the limit of ${PROPERTIES_BYTES_MAX} bytes`;
    throw new ServerError("KAFKA_PROPERTIES_INVALID", text);
  }
  parseBootstrapBrokers(properties);
  for (const name of Object.keys(CHOICES)) enumProperty(properties, name as keyof typeof CHOICES);
  for (const name of Object.keys(NUMBERS)) numberProperty(properties, name as keyof typeof NUMBERS);
}

/** Merges two sets of properties. If both have a property, under any of its names, `upper` wins. */
export function mergeProperties(lower: KafkaProperties, upper: KafkaProperties): KafkaProperties {
  const hidden = Object.entries(OTHER_NAMES).filter(([, other]) => other in upper);
  const kept = Object.entries(lower).filter(([name]) => !hidden.some(([own]) => own === name));
  return { ...Object.fromEntries(kept), ...upper };
}

/** Returns a warning for each property that has no effect. */
export function findIneffectiveProperties(properties: KafkaProperties): string[] {
  const protocol = (properties["security.protocol"] ?? "plaintext").toLowerCase();
  return Object.keys(properties).flatMap((name) => {
    if (!KNOWN.has(name)) {
      const reason = REASONS.find(([names]) => names.test(name))?.[1];
      return `${name} has no effect: ${reason ?? "Stet does not use this property"}`;
    }
    const layer = /^(sasl|ssl)\./.exec(name)?.[1];
    if (layer === undefined || protocol.includes(layer)) return [];
    return `${name} has no effect: security.protocol is ${protocol}`;
  });
}

/**
 * Replaces masked secrets in edited properties with the stored values.
 *
 * @throws ServerError `KAFKA_PROPERTIES_INVALID` if a masked property has no stored value
 */
export function unmaskSecrets(edited: KafkaProperties, stored: KafkaProperties): KafkaProperties {
  return mapSecretOptions(edited, (value, name) => {
    if (value !== SECRET_MASK) return value;
    const secret = stored[name];
    if (secret !== undefined) return secret;
    throw invalidPropertyError(
      name,
      `is ${SECRET_MASK}, which only hides a secret; give the secret itself`,
    );
  });
}

export function invalidPropertyError(name: string, problem: string): ServerError {
  return new ServerError("KAFKA_PROPERTIES_INVALID", `The Kafka property ${name} ${problem}`);
}
