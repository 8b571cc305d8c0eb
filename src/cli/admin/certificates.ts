/**
 * `stet access invite` and `stet access certificate`: certificates from the cluster's own
 * authority.
 */
import { existsSync, writeFileSync } from "node:fs";
import type { Command } from "commander";
import type {
  CreatedCertAuthority,
  CreatedCertificate,
  CreatedJoinToken,
  ReplacedCertAuthority,
} from "#core/api-types/access";
import { ROLE_NAMES, type Role } from "#core/model/security/role-names";
import { type CommandRun, mutatingCommand, withAction } from "../command.ts";
import { OperatorError, usageError } from "../operator/operator-error.ts";
import { roleOption } from "./role-option.ts";

const WITHOUT_ROLE =
  "Without --role, the certificate is an admin's on the node port: it can change the cluster, " +
  "create tokens and destroy keys. Prometheus needs only --role metrics";

export const BACK_UP_KEY_ADVICE =
  "Keep a copy of the ca.key beside it in a safe place: no backup has it";

const AUTHORITY = "/stet/access/authority";
const REVOKED = "/stet/access/revoked-certificates";

/** Creates the certificate authority on the node that receives the request, unless one exists. */
export function createCertAuthority({ client }: CommandRun): Promise<CreatedCertAuthority> {
  return client.call<CreatedCertAuthority>(AUTHORITY, { method: "POST", body: {} });
}

/** Replaces the certificate authority of a cluster whose `ca.key` is lost. */
export async function replaceCertAuthority(run: CommandRun): Promise<0> {
  const plan =
    "This node gets a new authority. The other nodes cannot connect to it until you have " +
    "restarted them with new join tokens, and clients have to trust the new ca.crt";
  if (!(await run.agreeTo({}, () => plan, "Replace the authority?"))) return 0;
  const request = { method: "PUT", body: {} } as const;
  const { ca } = await run.client.call<ReplacedCertAuthority>(AUTHORITY, request);
  run.report({ ca }, () => `The certificate of the new authority is ${ca}`);
  run.note(`${BACK_UP_KEY_ADVICE}. Then run "stet access invite" for each other node`);
  return 0;
}

export function inviteCommand(): Command {
  const command = mutatingCommand("invite", "let a new node into a protected cluster")
    .argument("<node>", "its node-name")
    .option("--expires <duration>", "how long the join token works", "1h");
  return withAction<{ readonly expires: string }>(command, async (run) => {
    const [node = ""] = run.parameters;
    const { expires, dryRun } = run.options;
    if (dryRun === true) {
      run.report({ node, dry_run: true }, `Would create a join token for "${node}"`);
      return 0;
    }
    const body = { node, expires_in: expires };
    const created = await run.client.call<CreatedJoinToken>("/stet/access/join-tokens", {
      method: "POST",
      body,
    });
    run.report(created, () => created.join_token);
    run.note(`Start the node with it: stet server --node-name ${node} --join-token …`);
    run.note("Add --require-protection if the other nodes have it");
    return 0;
  });
}

export function certificateCommand(): Command {
  const command = mutatingCommand(
    "certificate",
    "create a certificate for a tool, such as Prometheus, or commands that use the node port",
  )
    .argument("<name>", "who has it; the files are <name>.crt and <name>.key")
    // The ingress does not request client certificates, so its roles are not offered.
    .addOption(roleOption(ROLE_NAMES.filter((role) => role !== "caller" && role !== "end-user")));
  return withAction<{ readonly role?: readonly Role[] }>(command, async (run) => {
    const [name = ""] = run.parameters;
    const roles = run.options.role && [...new Set(run.options.role)];
    if (roles === undefined) run.note(WITHOUT_ROLE);
    const files = { certificate: `${name}.crt`, key: `${name}.key` };
    if (run.options.dryRun === true) {
      run.report(
        { name, roles, dry_run: true },
        `Would write ${files.certificate} and ${files.key}`,
      );
      return 0;
    }
    const taken = Object.values(files).find((file) => existsSync(file));
    if (taken !== undefined) {
      throw usageError(`There is a file ${taken} already: move it away, or choose another name`);
    }
    const { generatePrivateKeyPem, createCertificateRequest } = await import("#security/ca/x509");
    const key = generatePrivateKeyPem();
    const created = await run.client.call<CreatedCertificate>("/stet/access/certificates", {
      method: "POST",
      body: { name, roles, request: await createCertificateRequest(key, name) },
    });
    // A node of an earlier version ignores the requested roles. In that case fail and discard the
    // private key, so that the certificate without roles can never be used.
    if (roles !== undefined && created.roles === undefined) {
      const text = "The node runs a version whose certificates have no roles. No file was written";
      throw new OperatorError("UPGRADE_UNFINISHED", text);
    }
    writeFileSync(files.key, key, { mode: 0o600, flag: "wx" });
    writeFileSync(files.certificate, created.certificate);
    run.report({ name, roles, ...files }, `${files.certificate} and ${files.key} are written`);
    return 0;
  });
}

/**
 * Revokes the certificates of a node or tool. The cluster closes its connections and accepts no new
 * ones.
 */
export async function revokeCertificates(run: CommandRun, name: string): Promise<0> {
  const prompt = `Revoke all certificates of "${name}"? Its connections close immediately.`;
  if (!(await run.agreeTo({ name }, () => `Would revoke "${name}"`, prompt))) return 0;
  await run.client.call(REVOKED, { method: "POST", body: { name } });
  run.report({ name }, `The certificates of "${name}" are revoked`);
  return 0;
}

export function forgetRevocationsCommand(): Command {
  const command = mutatingCommand(
    "forget-revocations",
    "drop old revocations, whose certificates have expired",
  ).requiredOption(
    "--older-than <duration>",
    "longer than the lifetime of any certificate: one that has not expired works again",
  );
  return withAction<{ readonly olderThan: string }>(command, async (run) => {
    const forget = (isDryRun: boolean) =>
      run.client.call<{ readonly forgotten: readonly string[] }>(`${REVOKED}/forget`, {
        method: "POST",
        body: { older_than: run.options.olderThan, dry_run: isDryRun },
      });
    const plan = await forget(true);
    if (plan.forgotten.length === 0) {
      run.report(plan, "No revocation is that old");
      return 0;
    }
    const prompt = "Forget these revocations? A certificate that has not expired works again.";
    if (!(await run.agreeTo(plan, () => plan.forgotten.join("\n"), prompt))) return 0;
    const result = await forget(false);
    run.report(result, `Forgot the revocations of ${result.forgotten.join(", ")}`);
    return 0;
  });
}
