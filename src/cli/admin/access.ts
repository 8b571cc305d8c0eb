import { type Command, InvalidArgumentError, Option } from "commander";
import { urlPath } from "#base/url-path";
import type { CreatedToken, TokenLimits, TokenList, TokenReply } from "#core/api-types/access";
import { RESTRICTION_KINDS, ROLE_NAMES, type Role } from "#core/model/security/role-names";
import { describeRights } from "#security/permissions/grants";
import { parseRate, RATE_SYNTAX_HELP } from "#security/permissions/rate";
import { describeRestrictions } from "#security/permissions/token-restrictions";
import {
  type CommandRun,
  commandGroup,
  mutatingCommand,
  watchableCommand,
  withAction,
} from "../command.ts";
import { certAuthorityCommands } from "./authority.ts";
import {
  BACK_UP_KEY_ADVICE,
  certificateCommand,
  createCertAuthority,
  forgetRevocationsCommand,
  inviteCommand,
  replaceCertAuthority,
  revokeCertificates,
} from "./certificates.ts";
import { rotateSigningKeyCommand } from "./links.ts";
import { roleOption, rolesText } from "./role-option.ts";

const TOKENS = "/stet/access/tokens";

export function accessCommands(): Command {
  return commandGroup("access", "who may use the cluster: tokens and certificates", [
    initCommand(),
    inviteCommand(),
    certificateCommand(),
    createCommand(),
    listCommand(),
    revokeCommand(),
    forgetRevocationsCommand(),
    rotateSigningKeyCommand(),
    certAuthorityCommands(),
  ]);
}

interface InitOptions {
  readonly name: string;
  readonly tokenOnly?: true;
  readonly newAuthority?: true;
}

function initCommand(): Command {
  const command = mutatingCommand(
    "init",
    "protect a cluster: create its certificates and the first token, which is an admin's",
  )
    .option("--name <name>", "who has the token", "admin")
    .option("--token-only", "no certificates: ports stay as they are")
    .addOption(
      new Option(
        "--new-authority",
        "replace the authority, if its ca.key is lost; tokens stay",
      ).conflicts("tokenOnly"),
    );
  return withAction<InitOptions>(command, async (run) => {
    if (run.options.newAuthority === true) return await replaceCertAuthority(run);
    const { name, tokenOnly = false, dryRun } = run.options;
    const plan = { name, roles: ["admin"] };
    const prompt = "From now on the admin API and the console need a token. Continue?";
    if (dryRun === true) {
      run.report({ ...plan, dry_run: true }, `Would create "${name}"`);
      return 0;
    }
    // Ask for confirmation without printing the plan first, so that scripts find only the new token
    // in the output.
    await run.confirm(prompt);
    const authority = tokenOnly ? undefined : await createCertAuthority(run);
    const { ca, is_new: isNew = false, has_tokens: hasTokens = false } = authority ?? {};
    if (isNew) {
      run.note(
        `Clients have to trust ${ca}. ${BACK_UP_KEY_ADVICE}. ` +
          "The node uses its certificate from the next " +
          "start on: with --require-protection it refuses plain text, without it takes both",
      );
    }
    if (isNew && hasTokens) {
      run.report({ ca }, () => `The certificate of the authority is ${ca}`);
      return 0;
    }
    return await create(run, plan, ca === undefined ? {} : { ca });
  });
}

interface CreateOptions {
  readonly role: readonly Role[];
  readonly service?: readonly string[];
  readonly scope?: readonly string[];
  readonly key?: readonly string[];
  readonly rate?: string;
  readonly expires?: string;
}

function createCommand(): Command {
  const command = mutatingCommand("create", "create a token")
    .argument("<name>", "who has it, such as ci or ada@example.com")
    .addOption(roleOption(ROLE_NAMES).makeOptionMandatory())
    .option("--service <pattern>", 'only services like this, such as "Shop*"; repeatable', repeated)
    .option("--scope <pattern>", "only scopes like this; repeatable", repeated)
    .option("--key <pattern>", 'only keys like this, such as "user-*"; repeatable', repeated)
    .option("--rate <rate>", "requests that each node takes, such as 100/s or 30/m", checkRate)
    .option("--expires <duration>", "how long it is valid, such as 90d; always when left out");
  return withAction<CreateOptions>(command, async (run) => {
    const [name = ""] = run.parameters;
    const { role: roles, rate, expires, dryRun } = run.options;
    const patterns = Object.fromEntries(
      (["service", "scope", "key"] as const).map((word) => [
        RESTRICTION_KINDS[word],
        run.options[word],
      ]),
    );
    const limits = { ...patterns, rate };
    if (dryRun === true) {
      const limited = limitsText(limits);
      const text = `Would create "${name}" with ${rolesText(roles)}`;
      const plan = { name, roles, limits, dry_run: true };
      run.report(plan, limited === "" ? text : `${text}, limited to ${limited}`);
      return 0;
    }
    return await create(run, { name, roles, limits, expires_in: expires });
  });
}

function repeated(text: string, before: readonly string[] = []): readonly string[] {
  return [...before, text];
}

function checkRate(text: string): string {
  if (parseRate(text) === undefined)
    throw new InvalidArgumentError(`It has to be ${RATE_SYNTAX_HELP}.`);
  return text;
}

function limitsText(limits: TokenLimits = {}): string {
  const rate = limits.rate === undefined ? "" : `rate ${limits.rate}`;
  return [describeRestrictions(limits), rate].filter((text) => text !== "").join(", ");
}

async function create(run: CommandRun, body: object, more: object = {}): Promise<0> {
  const created = await run.client.call<CreatedToken>(TOKENS, { method: "POST", body });
  run.report({ ...created, ...more }, () => created.token);
  run.note(
    `This token has ${rolesText(created.roles)} and is shown once. Commands take it from ` +
      "RESTATE_AUTH_TOKEN, and the console asks for it",
  );
  return 0;
}

function listCommand(): Command {
  const command = watchableCommand("list", "list the tokens, and who has signed in").alias("ls");
  return withAction(command, async (run) => {
    const answer = await run.client.call<TokenList>(TOKENS);
    const { tokens, sessions = [] } = answer;
    const tableOf = (title: string, rows: readonly TokenReply[]) =>
      run.table(
        [title, "ROLES", "ONLY", "CREATED", "EXPIRES"],
        rows.map(({ name, limits, created_at: created = "", expires_at: expires, ...rights }) => [
          name,
          describeRights(rights).join(", "),
          limitsText(limits),
          run.times.at(created),
          expires === undefined ? "never" : run.times.at(expires),
        ]),
      );
    run.report(answer, () => {
      const signedIn = sessions.length === 0 ? [] : ["", tableOf("SIGNED IN", sessions)];
      return [tableOf("NAME", tokens), ...signedIn].join("\n");
    });
    if (tokens.length + sessions.length === 0)
      run.note("There are none: the admin API is open to everyone");
  });
}

function revokeCommand(): Command {
  const command = mutatingCommand("revoke", "revoke a token or certificates, or sign someone out")
    .argument("<name>", "as `stet access list` shows it")
    .option("--open", "even the last one: the admin API is open to everyone again")
    .option("--certificate", "no token, but the certificates of the node or tool with this name");
  return withAction<{ readonly open?: true; readonly certificate?: true }>(command, async (run) => {
    const [name = ""] = run.parameters;
    const { open = false, certificate } = run.options;
    if (certificate === true) return await revokeCertificates(run, name);
    const prompt = `Revoke the access of "${name}"?`;
    if (!(await run.agreeTo({ name }, () => `Would revoke "${name}"`, prompt))) return 0;
    const path = TOKENS + urlPath`/${name}`;
    await run.client.call(path, { method: "DELETE", query: { open } });
    run.report({ name }, `"${name}" is revoked`);
    return 0;
  });
}
