import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { CallLog, describeInvocationProgress } from "#cli/dev/call-log";
import { exampleCurlCommand } from "#cli/dev/example-call";
import {
  findServiceStartCommand,
  guessServiceStartCommand,
  needsPortVariable,
  toServiceStartCommand,
} from "#cli/dev/find-command";
import { ATTEMPT_CODES } from "#core/errors/index";
import type { RegisteredServiceInfo } from "#libraries/endpoint/registration";

let folder: string;

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), "stet-find-"));
});

afterAll(() => {
  rmSync(folder, { recursive: true });
});

function findIn(scripts: Readonly<Record<string, string>>) {
  writeFileSync(join(folder, "package.json"), JSON.stringify({ scripts }));
  return findServiceStartCommand(folder);
}

test("a package tells how its service starts, and never with this very command", () => {
  expect(findIn({ dev: "tsx watch src/app.ts", start: "node dist/app.js" })).toEqual({
    words: ["npm", "run", "dev"],
    watchesSources: true,
  });
  expect(findIn({ dev: "stet dev -- tsx app.ts", start: "node app.js" })).toEqual({
    words: ["npm", "run", "start"],
    watchesSources: false,
  });
  expect(findIn({ test: "vitest" })).toBeUndefined();
  writeFileSync(join(folder, "pnpm-lock.yaml"), "");
  expect(findIn({ start: "node app.js" })?.words).toEqual(["pnpm", "run", "start"]);
  expect(toServiceStartCommand(["python", "app.py"], folder).watchesSources).toBe(false);
});

test("who has named no command is shown one for the files of the folder", () => {
  const place = mkdtempSync(join(tmpdir(), "stet-usual-"));
  const commandWith = (file: string, text: string) => {
    writeFileSync(join(place, file), text);
    return guessServiceStartCommand(place, 9_081);
  };

  try {
    expect(commandWith("notes.ts", "// nothing")).toBe("node src/app.ts");
    expect(commandWith("shop.py", "asyncio.run(serve(restate.app([shop]), config))")).toBe(
      "python shop.py",
    );
    expect(commandWith("greeter.py", "app = restate.app(services=[greeter])")).toBe(
      "hypercorn --bind 127.0.0.1:9081 greeter:app",
    );
    expect(commandWith("greeter.py", "stet.serve([greeter])")).toBe("python greeter.py");
    expect(commandWith("app.ts", 'import { serve } from "stet-library/serve";')).toBe(
      "node app.ts",
    );
    expect(commandWith("app.ts", "restate.createEndpointHandler({})")).toBe("node app.ts");
    expect(commandWith("app.ts", "restate.serve({ services: [greeter] });")).toBe("node app.ts");
    expect(commandWith("go.mod", "module shop")).toBe("go run .");
  } finally {
    rmSync(place, { recursive: true });
  }
});

test.each([
  ["next dev --turbopack", true, true],
  ["next", true, true],
  ["next dev -p $PORT", true, false],
  ["uvicorn app:app", false, true],
  ["fastapi dev", true, true],
  ["python manage.py runserver", true, true],
  ["python manage.py runserver --noreload", false, true],
  ["node next.js", false, true],
])("the script %s reloads itself: %s, and starts without PORT: %s", (dev, reloads, hasPort) => {
  findIn({ dev });
  const command = toServiceStartCommand(["npm", "run", "dev"], folder);

  expect([command.watchesSources, !needsPortVariable(command, folder)]).toEqual([reloads, hasPort]);
});

test("the example is a call that the handler takes", () => {
  const schema = {
    type: "object",
    properties: { name: { type: "string" }, age: { type: "integer" } },
  };
  const service = (ty: RegisteredServiceInfo["ty"], input?: unknown): RegisteredServiceInfo => ({
    name: "Greeter",
    ty,
    revision: 1,
    handlers: [{ name: "greet", input_json_schema: input }],
  });

  const url = "http://localhost:8080";
  const type = "-H 'content-type: application/json'";
  expect(exampleCurlCommand(url, [service("Service", schema)])).toBe(
    `curl ${url}/Greeter/greet ${type} -d '{"name":"Ada","age":1}'`,
  );
  expect(exampleCurlCommand(url, [service("VirtualObject")])).toBe(
    `curl ${url}/Greeter/my-key/greet ${type} -d '"Ada"'`,
  );
  for (const rule of ["inherit, required", "confined"]) {
    const scoped = { ...service("Service"), metadata: { "stet.scope": rule } };
    expect(exampleCurlCommand(url, [scoped])).toContain(
      "/restate/scope/my-scope/call/Greeter/greet ",
    );
  }
  const bare = { ...service("Service"), handlers: [{ name: "ping", input_description: "none" }] };
  expect(exampleCurlCommand(url, [bare])).toBe(`curl -X POST ${url}/Greeter/ping`);
  expect(exampleCurlCommand(url, [])).toBeUndefined();
});

test("a line says how long a call took, or what follows", () => {
  const progress = { attemptCount: 20, failure: { code: 500, message: "down" } };
  const describe = (state: string, failure = progress.failure) =>
    describeInvocationProgress({ ...progress, failure, state } as never, {
      tookMs: 1_250,
      inMs: 90_000,
      failures: 20,
    });

  expect(describe("paused")).toBe(
    "PAUSED, after 20 failed attempts: down [500]; resume it in the console",
  );
  expect(describe("backing-off")).toBe("attempt 20 failed: down [500]; tried again in 1 m 30 s");
  expect(describe("running")).toBeUndefined();
  expect(describe("scheduled")).toBe("starts in 1 m 30 s");
});

/** What is printed of two calls, one after the other, whose attempts failed alike. */
async function readLines(
  failureCode: string,
  isRestarting: boolean,
  message = "Other steps:\n  charge != check",
): Promise<readonly string[]> {
  const lines: string[] = [];
  const news = [["inv_1"], ["inv_2"], undefined];
  const target = { serviceType: "service", service: "Order", handler: "place" };
  const failure = { code: 570, message };
  const progress = { target, state: "backing-off", attemptCount: 1, createdAtMs: 0, failure };
  const isRead = Promise.withResolvers<void>();
  const partitions = {
    changes: {
      subscribe: () => ({
        next: async () => {
          const ids = news.shift();
          if (ids === undefined) isRead.resolve();
          return ids && { ids, isPartial: false };
        },
        close: () => undefined,
      }),
    },
    progress: async () => ({ ...progress, nextStartAtMs: 500, failureCode }),
  };
  new CallLog({
    partitions: partitions as never,
    print: (line) => lines.push(line),
    nowMs: () => 0,
    isRestarting: () => isRestarting,
  });
  await isRead.promise;
  return lines;
}

const FAILED =
  "Order/place  attempt 1 failed: Other steps: charge != check [570]; tried again in 500 ms";

test("what to do about a failure is said once for a handler", async () => {
  expect(await readLines("RT0016", true)).toEqual([
    FAILED,
    `  What to do (RT0016): ${ATTEMPT_CODES.RT0016.advice}`,
    "  stet invocations kill --yes inv_1 && stet invocations rerun --yes inv_1",
    FAILED,
  ]);
});

test("a handler that awaits two promises of the SDK at once learns what to write", async () => {
  const [, advice] = await readLines("RT0007", false, "awaitNext already pending");

  expect(advice).toMatch(/What to do .*RestatePromise\.all.*stet-library/);
});

test("calls that wait while a change is started are no failures", async () => {
  expect(await readLines("RT0010", true)).toEqual([]);
  expect(await readLines("RT0010", false)).toEqual([FAILED, FAILED]);
});
