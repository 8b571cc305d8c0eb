/** Converts a Kafka cluster's properties into connection settings, including TLS and SASL. */
import { lookup } from "node:dns/promises";
import { readdir, readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import { type ConnectionOptions, createSecureContext } from "node:tls";
import type { SASLOptions } from "@platformatic/kafka";
import type { CredentialDependencies } from "#platform/aws/index";
import type { AddressRules, ProxyRules } from "#platform/outbound/index";
import type { KafkaCluster } from "../cluster-registry.ts";
import {
  enumProperty,
  invalidPropertyError,
  type KafkaProperties,
  numberProperty,
  parseBootstrapBrokers,
  textProperty,
} from "../properties.ts";
import { KafkaClient } from "./brokers.ts";
import { oauthTokenSource } from "./oauth-token.ts";
import type { KafkaEnvironment } from "./wire.ts";

const CONNECT_TIMEOUT_MS = 10_000;
const FILE_BYTES_MAX = 4 * 1024 * 1024;

/** The node's rules, trust anchors and credentials for outbound connections. */
export interface KafkaOutboundOptions {
  readonly addresses: AddressRules;
  readonly proxies: ProxyRules;
  readonly trustSystem: () => void;
  readonly aws: CredentialDependencies;
  readonly world: KafkaEnvironment;
}

/**
 * Creates a client for a cluster, and reads the files that its properties name. The client connects
 * on its first request.
 *
 * @throws ServerError `KAFKA_PROPERTIES_INVALID`
 */
export async function openKafkaClient(
  { properties, isConfigured }: KafkaCluster,
  outbound: KafkaOutboundOptions,
): Promise<KafkaClient> {
  const protocol = enumProperty(properties, "security.protocol");
  const bootstrap = parseBootstrapBrokers(properties);
  // Kafka clusters from the node's configuration are exempt from its outbound address rules, since
  // the same operator writes both.
  const admit = async (host: string) => {
    if (!isConfigured && outbound.addresses.areStrict) await requireAllowed(host, outbound);
  };
  const hasTls = protocol.endsWith("ssl");
  if (hasTls) outbound.trustSystem();
  return new KafkaClient({
    clientId: textProperty(properties, "client.id") ?? "restate",
    bootstrap,
    world: outbound.world,
    admit,
    connection: {
      connectTimeout: CONNECT_TIMEOUT_MS,
      requestTimeout: numberProperty(properties, "socket.timeout.ms"),
      ...(hasTls && { tls: await tlsOf(properties) }),
      ...(protocol.startsWith("sasl") && { sasl: saslOf(properties, { ...outbound, admit }) }),
    },
  });
}

async function requireAllowed(host: string, { addresses }: KafkaOutboundOptions): Promise<void> {
  const meant = await lookup(host, { all: true });
  if (meant.every(({ address }) => addresses.permits(host, address))) return;
  throw new Error(`This node may not connect to ${host}: see its allowed and forbidden addresses`);
}

function saslOf(
  properties: KafkaProperties,
  outbound: Parameters<typeof oauthTokenSource>[1],
): SASLOptions {
  const mechanism = enumProperty(
    properties,
    "sasl.mechanism",
  ).toUpperCase() as SASLOptions["mechanism"];
  if (mechanism === "OAUTHBEARER") {
    const pairs = (textProperty(properties, "sasl.oauthbearer.extensions") ?? "").matchAll(
      /([^\s,=]+)=([^,]*)/g,
    );
    const oauthBearerExtensions = Object.fromEntries([...pairs].map((pair) => pair.slice(1)));
    return { mechanism, token: oauthTokenSource(properties, outbound), oauthBearerExtensions };
  }
  const credential = (name: "username" | "password"): string => {
    // Java-style configurations give both the user name and the password in `sasl.jaas.config`.
    const login = textProperty(properties, "sasl.jaas.config") ?? "";
    const quoted = new RegExp(`\\b${name}\\s*=\\s*(["'])((?:\\\\.|.)*?)\\1`).exec(login)?.[2];
    const value = textProperty(properties, `sasl.${name}`) ?? quoted?.replace(/\\(.)/g, "$1");
    if (value === undefined)
      throw invalidPropertyError(`sasl.${name}`, `is needed for ${mechanism}`);
    return value;
  };
  return { mechanism, username: credential("username"), password: credential("password") };
}

async function tlsOf(properties: KafkaProperties): Promise<ConnectionOptions> {
  const pem = async (what: "ca" | "certificate" | "key") =>
    // In a variable or on a command line, line breaks are often written as \n.
    textProperty(properties, `ssl.${what}.pem`)?.replaceAll("\\n", "\n") ??
    (await readNamed(properties, `ssl.${what}.location`));
  const parts = {
    ca: await pem("ca"),
    cert: await pem("certificate"),
    key: await pem("key"),
    pfx: await readNamed(properties, "ssl.keystore.location"),
    passphrase: textProperty(properties, "ssl.keystore.password") ?? properties["ssl.key.password"],
  };
  const checksName = enumProperty(properties, "ssl.endpoint.identification.algorithm") === "https";
  try {
    return {
      secureContext: createSecureContext(parts),
      rejectUnauthorized:
        enumProperty(properties, "enable.ssl.certificate.verification") === "true",
      ...(!checksName && { checkServerIdentity: () => undefined }),
    };
  } catch (error) {
    const problem = `is not PEM or PKCS #12, or has another password: ${(error as Error).message}`;
    throw invalidPropertyError("for the client's certificate or key", problem);
  }
}

/** Reads the file that a property names, or all files if it names a folder. */
async function readNamed(properties: KafkaProperties, name: string): Promise<Buffer | undefined> {
  const path = properties[name];
  // "probe" is librdkafka's value for the system's certificates.
  if (path === undefined || path === "probe") return undefined;
  try {
    const isFolder = (await stat(path)).isDirectory();
    const paths = isFolder ? (await readdir(path)).map((file) => join(path, file)) : [path];
    const contents: Buffer[] = [];
    for (const each of paths) {
      const stats = await stat(each);
      if (stats.isFile() && stats.size <= FILE_BYTES_MAX) contents.push(await readFile(each));
    }
    if (contents.length === 0) throw new Error(`no file of at most ${FILE_BYTES_MAX} bytes`);
    return isFolder ? Buffer.from(contents.join("\n")) : contents[0];
  } catch (error) {
    throw invalidPropertyError(name, `cannot be read on this node: ${(error as Error).message}`);
  }
}
