// An admin API that is a table of answers.
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text as readText } from "node:stream/consumers";
import { onTestFinished, vi } from "vitest";
import { printJson } from "#base/json-text";
import { runCommand } from "../operator/fake-cluster.ts";

/** What a command asked. */
export interface Asked {
  readonly line: string;
  readonly body: unknown;
  /** The same as it came. */
  readonly text: string;
  readonly authorization: string | undefined;
}

export interface FakeAdmin {
  readonly url: string;
  readonly asked: readonly Asked[];
  /** Runs a command line against it; nobody is there to answer questions. */
  run(words: string, variables?: Readonly<Record<string, string>>): ReturnType<typeof runCommand>;
  /** The same, with somebody who presses Ctrl-C as soon as that changes anything. */
  interrupt(words: string): ReturnType<typeof runCommand>;
  close(): void;
}

/**
 * Answers by method and path, or by the start of a query; functions are given the body, and may
 * take their time. Statuses other than 200 are a `Refusal`, and `JsonText` is sent as it is.
 */
export type Answers = Readonly<Record<string, unknown>>;

/** An answer that says nothing. */
export const NO_BODY = Symbol("no body");

/** A refusal with its status. A message in HTML is sent as it is. */
export class Refusal {
  readonly status: number;
  readonly message: string;
  readonly code: string;

  constructor(status: number, message: string, code = "") {
    this.code = code;
    this.status = status;
    this.message = message;
  }
}

/**
 * Lets the timers of this test advance in small steps, at most one in each turn of the event loop.
 * However long the machine stands still, a request then loses only one step of its time limit.
 */
function stepTimers(): void {
  if (vi.isFakeTimers()) return;
  vi.useFakeTimers({
    toFake: ["setTimeout", "clearTimeout", "setInterval", "clearInterval"],
    shouldAdvanceTime: true,
    advanceTimeDelta: 2,
  });
  onTestFinished(() => void vi.useRealTimers());
}

export async function startAdmin(answers: Answers): Promise<FakeAdmin> {
  stepTimers();
  const asked: Asked[] = [];
  const server = createServer(async (request, response) => {
    const text = await readText(request);
    const body = text === "" ? undefined : JSON.parse(text);
    const line = `${request.method} ${request.url}`;
    asked.push({ line, body, text, authorization: request.headers.authorization });
    const key = line === "POST /query" ? body.query : line;
    const found = Object.entries(answers).find(([start]) => key.startsWith(start))?.[1];
    const given = typeof found === "function" ? await found(body) : found;
    const answer = given ?? new Refusal(404, `nothing at ${key}`);
    const { status = 200, code = "" } = answer instanceof Refusal ? answer : {};
    response.writeHead(status, { "content-type": "application/json", "stet-error": code });
    if (answer === NO_BODY) response.end();
    else if (answer instanceof Refusal && answer.message.startsWith("<"))
      response.end(answer.message);
    else response.end(printJson(Array.isArray(answer) ? { rows: answer } : answer));
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return {
    url,
    asked,
    run: (words, variables = { RESTATE_ADMIN_URL: url }) => runCommand(words, { variables }),
    interrupt: (words) => {
      return runCommand(words, { variables: { RESTATE_ADMIN_URL: url }, isInterrupted: true });
    },
    close: () => {
      server.closeAllConnections();
      server.close();
    },
  };
}
