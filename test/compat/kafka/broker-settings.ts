/** The settings of the broker for tests: one port for each way to sign in. */
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

/** `tls` asks clients for a certificate; both SASL ports know PLAIN, SCRAM and OAUTHBEARER. */
export const LISTENERS = ["plain", "sasl", "tls", "saslTls", "controller"] as const;
export type BrokerAddresses = Readonly<Record<(typeof LISTENERS)[number], string>>;

export const USER = { name: "alice", password: "alice-s3cret" } as const;

/** Path of a file in `test/fixtures/certificates`. */
export function certificatePath(name: string): string {
  return fileURLToPath(new URL(`../../fixtures/certificates/${name}`, import.meta.url));
}

const MODULES = {
  plain: `plain.PlainLoginModule required user_${USER.name}="${USER.password}"`,
  "scram-sha-256": "scram.ScramLoginModule required",
  "scram-sha-512": "scram.ScramLoginModule required",
  // Takes tokens without a signature.
  oauthbearer: 'oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="broker"',
};

/** The text of `server.properties`. */
export function brokerSettings(addresses: BrokerAddresses, dataFolder: string): string {
  const urls = LISTENERS.map((name) => `${name.toUpperCase()}://${addresses[name]}`);
  const pem = (name: string) =>
    readFileSync(certificatePath(name), "utf8").trim().replaceAll("\n", "\\n");
  const logins = ["sasl", "sasltls"].flatMap((listener) =>
    Object.entries(MODULES).map(
      ([mechanism, module]) =>
        `listener.name.${listener}.${mechanism}.sasl.jaas.config=` +
        `org.apache.kafka.common.security.${module};`,
    ),
  );
  return [
    "process.roles=broker,controller",
    "node.id=1",
    `log.dirs=${dataFolder}`,
    `listeners=${urls.join(",")}`,
    `controller.quorum.voters=1@${addresses.controller}`,
    "controller.listener.names=CONTROLLER",
    "inter.broker.listener.name=PLAIN",
    "listener.security.protocol.map=" +
      "PLAIN:PLAINTEXT,SASL:SASL_PLAINTEXT,TLS:SSL,SASLTLS:SASL_SSL,CONTROLLER:PLAINTEXT",
    "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
    ...logins,
    "listener.name.tls.ssl.client.auth=required",
    "ssl.keystore.type=PEM",
    `ssl.keystore.key=${pem("node.key")}`,
    `ssl.keystore.certificate.chain=${pem("node.crt")}`,
    "ssl.truststore.type=PEM",
    `ssl.truststore.certificates=${pem("ca.crt")}`,
    "auto.create.topics.enable=false",
    "offsets.topic.replication.factor=1",
    "offsets.topic.num.partitions=1",
    "transaction.state.log.replication.factor=1",
    "transaction.state.log.min.isr=1",
    "transaction.state.log.num.partitions=1",
    "group.initial.rebalance.delay.ms=0",
    "group.min.session.timeout.ms=1000",
    "broker.session.timeout.ms=3000",
    "broker.heartbeat.interval.ms=500",
    "log.cleaner.dedupe.buffer.size=2097152",
    "num.network.threads=1",
    "num.io.threads=2",
  ].join("\n");
}
