import type { NodeProcess } from "#fixtures/node-process";
import { oracleProgram } from "#fixtures/oracle";
import { runCommand } from "../run-stet.ts";
import type { Scenario } from "../scenario.ts";

const PASSWORD = "open-sesame";

export const scenario: Scenario = {
  says: "an address that cannot be a deployment's is refused, with what is wrong about it",
  isComparable: true,
  isQuick: true,
  async run(stage) {
    const node = await stage.node();
    const { host } = new URL(await stage.handlers());
    const wrong = [
      ["with a password", `http://ada:${PASSWORD}@${host}`, "user name or a password"],
      ["of another protocol", `ftp://${host}`, "use http://, https://"],
      ["without a protocol", host, `Did you mean http://${host}?`],
      ["without a host", "http://", "It has no host"],
    ] as const;
    for (const [what, uri, reason] of wrong) {
      const { status, text } = await stage.ask(`${node.admin}/deployments`, { uri });
      const isClear = status === 400 && text.includes(reason);
      stage.check(`${what}: the answer says it`, isClear, `${status} ${text}`);
    }
    // People register with the original's command line. The short form runs without isolation.
    if (!stage.isShort) {
      // The command itself completes or refuses the other two.
      for (const [what, uri, reason] of wrong.slice(0, 2)) {
        const printed = await register(node, uri);
        stage.check(`${what}: the command prints it`, printed.includes(reason), printed);
      }
    }
    stage.check("the log has no password", !node.log.includes(PASSWORD), node.log);
  },
};

async function register({ admin, folder }: NodeProcess, uri: string): Promise<string> {
  const words = ["deployments", "register", "--yes", uri] as const;
  const variables = { RESTATE_ADMIN_URL: admin, HOME: folder, DO_NOT_TRACK: "1" };
  return (await runCommand([oracleProgram("cli"), ...words], variables)).text;
}
