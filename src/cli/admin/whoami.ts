import type { Command } from "commander";
import type { VersionReply } from "#core/api-types/server";
import { adminCommand, withAction } from "../command.ts";
import { resolveAdminAddress } from "./admin-address.ts";
import { findLogin } from "./saved-logins.ts";

export function whoamiCommand(): Command {
  const command = adminCommand(
    "whoami",
    "show which server the commands use, and whether it answers",
  );
  return withAction(command, async (run) => {
    const { client, options, environment } = run;
    const address = resolveAdminAddress(options, environment.variables);
    const login = findLogin(address.folder, address.admin);
    const version = await client.call<VersionReply>("/version");
    await client.fetch("/health");
    const info = {
      admin: client.shownUrl,
      ingress: version.ingress_endpoint ?? address.ingress,
      environment: address.environment,
      token: address.token === undefined ? "none" : "set",
      ...(login === undefined || login.token !== address.token ? {} : { signed_in_as: login.name }),
      server: version.stet_version === undefined ? version.version : `stet ${version.stet_version}`,
      compatible_with: version.version,
    };
    run.report(info, () =>
      run.table(
        ["WHAT", "VALUE"],
        Object.entries(info).map(([what, value]) => [what.replaceAll("_", " "), value]),
      ),
    );
  });
}

export function openapiCommand(): Command {
  const command = adminCommand("openapi", "print the description of the admin API");
  return withAction(command, async ({ client, terminal }) => {
    terminal.print((await client.fetch("/openapi")).toString().trimEnd());
  });
}
