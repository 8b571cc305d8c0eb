/** Who runs the commands of the pages for users, and how their addresses change for a test. */
import { readCodeBlocks, splitCommands } from "./code-blocks.ts";

const PROTECTED_CLUSTER = "test/integration/tls/first-cluster.test.ts";
const OUTBOX = "test/integration/outbox/outbox.test.ts";

/**
 * By the first words of a command: what runs it that `make integration` does not, on a machine that
 * has the programs of others. A target of make runs each as it stands there; a test does the same
 * with its own values.
 */
const ELSEWHERE: readonly (readonly [start: RegExp, runner: string])[] = [
  [/^(grpcurl|protoc|stet contracts) /, "make grpc"],
  [/^(npm|npx|podman|make dev|make packages)\b/, "make packages"],
  [/^make test\b/, "make test"],
  [
    /^(make cluster\b|kill -9 |curl -s \S+5122\/metrics \| grep \S+leaders)/,
    "test/integration/deploy/local-cluster.test.ts",
  ],
  [/^stet cluster provision/, "test/integration/deploy/local-cluster.test.ts"],
  [/^docker compose /, "make manifests"],
  [/^(helm|kubectl) /, "make kubernetes"],
  // Compared with the files that they use.
  [/^docker (build|run)\b/, "test/unit/deploy"],
  [/^stet (dev|new)/, "test/integration/cli/dev.test.ts"],
  [
    /^stet (server --node-name|access invite|access init --new|config set --rep)/,
    PROTECTED_CLUSTER,
  ],
  [/^export \w+=(\$\(stet access init|https)/, PROTECTED_CLUSTER],
  [/^stet access (authority|certificate) /, "test/integration/tls/change-over.test.ts"],
  [/^install -m 600 ca\.key/, PROTECTED_CLUSTER],
  [/stet login\b/, "test/integration/sign-on/login.test.ts"],
  [/^stet deployments register arn:/, "test/integration/aws/lambda.test.ts"],
  [/^stet deployments register .* --gcp-/, "test/integration/deployments/registration.test.ts"],
  [/^stet kafka-clusters /, "test/integration/admin/kafka-clusters.test.ts"],
  [/^stet subscriptions (seek|create kafka:)/, "test/compat/kafka/consumer.test.ts"],
  [/stet subscriptions (create|describe|pause|resume|outbox-sql)\b/, OUTBOX],
  [/^(psql|GRANT) /, OUTBOX],
  [
    /^(stet backup |stet sql --admin \S+9170|rm -r stet-restore)/,
    "test/integration/backups/commands.test.ts",
  ],
  [/BACKEND_TOKEN/, "test/integration/end-users/tokens.ts"],
  [/^stet connect/, "test/integration/deployments/dial-in.test.ts"],
];

/** Undefined if `test/integration/manual/docs.test.ts` runs it. */
export function runnerOf(command: string): string | undefined {
  return ELSEWHERE.find(([start]) => start.test(withoutFolder(command)))?.[1];
}

/** All commands that a target of make has to run, in the order of the pages. */
export function commandsFor(runner: string): readonly string[] {
  return readCodeBlocks()
    .filter(({ language }) => ["", "sh"].includes(language))
    .flatMap(({ text }) => splitCommands(text))
    .filter((command) => runnerOf(command) === runner)
    .map(withoutFolder);
}

/** Where a node answers, as URLs. */
export interface PageNode {
  readonly ingress: string;
  readonly admin: string;
  readonly node: string;
}

/** The command for a node that is not at the usual ports. */
export function withAddresses(command: string, { ingress, admin, node }: PageNode): string {
  return withoutFolder(command)
    .replaceAll(/localhost:8[01]80/g, new URL(ingress).host)
    .replaceAll("localhost:9070", new URL(admin).host)
    .replaceAll("http://stet-1:5122", node)
    .replaceAll("http://stet-1:9070", admin)
    .replace(/^curl /, "curl --silent --show-error --fail-with-body --max-time 50 ");
}

function withoutFolder(command: string): string {
  return command.replace(/^(cd \S+ && )?(node_modules\/\.bin\/)?/, "");
}
