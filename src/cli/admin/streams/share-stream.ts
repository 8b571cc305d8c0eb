/** `stet streams share`: creates a token that lets a browser read streams or append to them. */
import type { Command } from "commander";
import type { CreatedStreamToken } from "#core/api-types/access";
import { adminCommand, withAction } from "../../command.ts";
import { usageError } from "../../operator/operator-error.ts";

interface ShareOptions {
  readonly scope?: string;
  readonly prefix?: true;
  readonly append?: true;
  readonly expires?: string;
}

export function shareStreamCommand(): Command {
  const command = adminCommand("share", "sign a token for a stream, and create the stream")
    .argument("<name>", "name of the stream, or @scope/name")
    .option("--scope <scope>", "scope of the stream")
    .option("--prefix", "for all streams whose names begin like this; it creates none")
    .option("--append", "the token may also append")
    .option("--expires <duration>", "how long it is valid, such as 7d; an hour when left out");
  return withAction<ShareOptions>(command, async (run) => {
    const { scope: given, prefix, append, expires } = run.options;
    const [text = ""] = run.parameters;
    const [, scope = given, name = text] = /^@([^/]*)\/?(.*)$/s.exec(text) ?? [];
    if (scope !== (given ?? scope)) throw usageError("The name and --scope name different scopes");
    const body = {
      [prefix ? "prefix" : "name"]: name,
      scope,
      access: append ? "append" : "read",
      expires_in: expires,
    };
    const path = "/stet/streams/tokens";
    const shared = await run.client.call<CreatedStreamToken>(path, { method: "POST", body });
    run.report(shared, () => shared.path ?? shared.token);
    if (prefix && name === "") {
      const all = scope ? `of the scope ${scope}` : "outside scopes";
      run.note(`Warning: the prefix is empty, so the token is for every stream ${all}`);
    }
    const use = prefix ? "Send this token as ?token=" : "Put the address of the ingress in front";
    run.note(`${use}. It is valid until ${shared.expires_at}`);
  });
}
