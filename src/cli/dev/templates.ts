/** Project templates for `stet new`, by language. `stet dev` runs each of them without changes. */

/** The project template for one language. */
export interface ProjectTemplate {
  /** File contents by path in the new folder. `{{name}}` is replaced with the folder's name. */
  readonly files: Readonly<Record<string, string>>;
  /** Commands that install the dependencies, in order. */
  readonly install: readonly (readonly string[])[];
  /** The main source file, which the user edits first. */
  readonly main: string;
}

const README = `# {{name}}

\`stet dev\` starts this service with a server, and again whenever you save a change. Then call it:

    curl http://localhost:8080/Greeter/greet -H 'content-type: application/json' -d '"Ada"'

Stop everything while it waits, and start it again: the call goes on where it stopped.
`;

const ABOUT_TEST = `
\`npm test\` runs the test. It needs \`stet\` on the path, and Node 22.18 or later.
`;

const TYPESCRIPT = `import * as restate from "@restatedev/restate-sdk";

const greeter = restate.service({
  name: "Greeter",
  handlers: {
    greet: async (context: restate.Context, name: string): Promise<string> => {
      // Runs once, whatever crashes later: its result is recorded.
      const greeting = await context.run("choose", () =>
        Math.random() < 0.5 ? "Hello" : "Good day",
      );
      // Outlives the end of this process, and of the server.
      await context.sleep({ seconds: 3 });
      return \`\${greeting} \${name}!\`;
    },
  },
});

restate.serve({ services: [greeter] });
`;

const TYPESCRIPT_TEST = `import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { createInterface } from "node:readline";
import { after, test } from "node:test";

// Find a free port for the service, so that the test can run beside \`stet dev\`.
const probe = createServer().listen(0, "127.0.0.1");
await once(probe, "listening");
const { port } = probe.address() as AddressInfo;
await once(probe.close(), "close");

// Start the service with a server of its own, which has free ports and no data.
const command = \`dev --use-random-ports --port \${port} -- node src/app.ts\`;
const stet = spawn("stet", command.split(" "), { stdio: ["ignore", "pipe", "inherit"] });
after(() => stet.kill());
const url = await new Promise<string>((resolve, reject) => {
  let output = "";
  const fail = (reason: string) => {
    stet.kill();
    reject(new Error(\`\${reason}\\n\${output}\`));
  };
  const timer = setTimeout(fail, 60_000, "The service did not start in a minute.").unref();
  stet.on("error", () => fail("Cannot run stet: it has to be on the PATH."));
  stet.on("close", () => fail("stet dev has ended."));
  createInterface(stet.stdout).on("line", (line) => {
    output += \`\${line}\\n\`;
    if (line.includes('"node src/app.ts" has ended')) fail("The service has ended.");
    if (!line.includes("Registered")) return;
    clearTimeout(timer);
    resolve(/calls +(\\S+)/.exec(output)?.[1] ?? "");
  });
});

/** Calls a handler, such as "Greeter/greet", and returns its result. */
async function call(path: string, input?: unknown) {
  const headers: Record<string, string> =
    input === undefined ? {} : { "content-type": "application/json" };
  const body = JSON.stringify(input);
  const response = await fetch(\`\${url}/\${path}\`, { method: "POST", headers, body });
  const text = await response.text();
  assert.ok(response.ok, text);
  return text === "" ? undefined : JSON.parse(text);
}

test("greets by name", async () => {
  assert.match(await call("Greeter/greet", "Ada"), /Ada!$/);
});
`;

const PYTHON = `import asyncio
import os
import random
from datetime import timedelta

import restate
from hypercorn.asyncio import serve
from hypercorn.config import Config
from restate.server import install_shutdown_hook

greeter = restate.Service("Greeter")


@greeter.handler()
async def greet(context: restate.Context, name: str) -> str:
    # Runs once, whatever crashes later: its result is recorded.
    greeting = await context.run_typed("choose", lambda: random.choice(["Hello", "Good day"]))
    # Outlives the end of this process, and of the server.
    await context.sleep(timedelta(seconds=3))
    return f"{greeting} {name}!"


async def main() -> None:
    ended = asyncio.Event()

    async def wait_for_end() -> None:
        install_shutdown_hook(asyncio.get_running_loop(), ended.set)
        await ended.wait()

    config = Config()
    config.bind = [f"127.0.0.1:{os.environ.get('PORT', '9080')}"]
    await serve(restate.app([greeter]), config, shutdown_trigger=wait_for_end)


asyncio.run(main())
`;

function printJson(value: unknown): string {
  return `${JSON.stringify(value, undefined, 2)}\n`;
}

export const PROJECT_TEMPLATES = {
  typescript: {
    main: "src/app.ts",
    install: [["npm", "install", "--no-fund", "--no-audit"]],
    files: {
      "README.md": README + ABOUT_TEST,
      ".gitignore": "node_modules/\n.stet/\n",
      "package.json": printJson({
        name: "{{name}}",
        version: "0.1.0",
        private: true,
        type: "module",
        scripts: { start: "node src/app.ts", test: "node --test", check: "tsc" },
        dependencies: { "@restatedev/restate-sdk": "^1.17.2" },
        devDependencies: { "@types/node": "^24.0.0", typescript: "^5.9.0" },
      }),
      "tsconfig.json": printJson({
        compilerOptions: {
          target: "es2024",
          module: "nodenext",
          strict: true,
          noEmit: true,
          // Node.js runs the TypeScript sources directly, without a build.
          allowImportingTsExtensions: true,
          erasableSyntaxOnly: true,
          verbatimModuleSyntax: true,
          skipLibCheck: true,
        },
        include: ["src", "test"],
      }),
      "src/app.ts": TYPESCRIPT,
      "test/app.test.ts": TYPESCRIPT_TEST,
    },
  },
  python: {
    main: "app.py",
    install: [
      ["python3", "-m", "venv", ".venv"],
      [".venv/bin/python", "-m", "pip", "install", "--quiet", "-r", "requirements.txt"],
    ],
    files: {
      "README.md": README,
      ".gitignore": ".venv/\n__pycache__/\n.stet/\n",
      "pyproject.toml":
        '[project]\nname = "{{name}}"\nversion = "0.1.0"\n\n' +
        '[tool.stet]\ndev = ".venv/bin/python app.py"\n',
      "requirements.txt": "restate-sdk>=1.3.0\nhypercorn>=0.18.0\n",
      "app.py": PYTHON,
    },
  },
} as const satisfies Readonly<Record<string, ProjectTemplate>>;

export type Language = keyof typeof PROJECT_TEMPLATES;
