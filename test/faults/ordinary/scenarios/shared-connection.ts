import { type ClientHttp2Session, type ClientHttp2Stream, connect, constants } from "node:http2";
import type { NodeProcess } from "#fixtures/node-process";
import type { Scenario } from "../scenario.ts";
import type { Stage } from "../stage.ts";

const ABANDONED = 40;
const CHARACTERS = 1_500_000;
const CANCELLED_AT_ONCE = 50;
const ROUNDS = 20;
/** Longer than it takes to cancel a call. */
const STEP_MS = 300;
/** SQL statements that run at once. */
const QUERIES = 4;
const PATIENCE_MS = 20_000;

export const scenario: Scenario = {
  says: "callers behind a gateway that share a connection are not harmed by each other",
  isComparable: true,
  isQuick: false,
  async run(stage) {
    const node = await stage.node();
    await stage.register(node, await stage.handlers());
    await checkAbandoned(stage, node);
    await checkCancelled(stage, node);
    await checkAdmin(stage, node);
  },
};

async function checkAbandoned(stage: Stage, { ingress }: NodeProcess): Promise<void> {
  const session = share(stage, ingress);
  for (let i = 0; i < ABANDONED; i++) {
    await abandon(post(session, "/Handlers/answer", CHARACTERS));
  }
  const next = await read(post(session, "/Handlers/echo", "next"));
  stage.check(`after ${ABANDONED} abandoned answers the next call is served`, next === '"next"', {
    next,
  });
}

async function checkCancelled(stage: Stage, { ingress }: NodeProcess): Promise<void> {
  const session = share(stage, ingress);
  const answers = new Set<string>();
  for (let round = 0; round < ROUNDS; round++) {
    const calls = Array.from({ length: CANCELLED_AT_ONCE }, () =>
      post(session, "/Handlers/step", STEP_MS),
    );
    // Behind them on the same connection: when it is answered, they have arrived.
    answers.add(await read(post(session, "/Handlers/echo", "next")));
    for (const call of calls) call.close(constants.NGHTTP2_CANCEL);
  }
  answers.add(await read(post(session, "/Handlers/echo", "next")));
  const count = ROUNDS * CANCELLED_AT_ONCE;
  stage.check(
    `among ${count} cancelled calls all others are served`,
    `${[...answers]}` === '"next"',
    [...answers],
  );
}

async function checkAdmin(stage: Stage, { admin }: NodeProcess): Promise<void> {
  const session = share(stage, admin);
  const ask = (query: string) => post(session, "/query", { query });
  for (let i = 0; i < QUERIES; i++) await abandon(ask(`SELECT repeat('x', ${CHARACTERS}) AS text`));
  const services = await read(session.request({ ":path": "/services" }));
  stage.check("the admin port serves on too", services.includes("Handlers"), services);
  // It takes some seconds until they make room.
  const rows = await read(ask("SELECT 1 AS one"));
  stage.check("and its queries", rows.includes("one"), rows);
}

/** The one connection of a gateway. */
function share(stage: Stage, url: string): ClientHttp2Session {
  const session = connect(url);
  session.on("error", () => {}); // Shows in the calls.
  stage.onClose(() => session.destroy());
  return session;
}

function post(session: ClientHttp2Session, path: string, body: unknown): ClientHttp2Stream {
  const json = "application/json";
  const stream = session.request({
    ":method": "POST",
    ":path": path,
    "content-type": json,
    accept: json,
  });
  stream.on("error", () => {}); // Ends with whatever has arrived.
  stream.end(JSON.stringify(body));
  return stream;
}

/** Waits for the beginning of an answer, and reads nothing of it. */
async function abandon(stream: ClientHttp2Stream): Promise<void> {
  stream.pause();
  await new Promise<void>((resolve) => {
    stream.once("response", () => resolve());
    stream.once("close", () => resolve());
  });
}

/** The answer; if there is none, why. */
function read(stream: ClientHttp2Stream): Promise<string> {
  return new Promise((resolve) => {
    let text = "";
    stream.on("data", (chunk: Buffer) => {
      text += chunk;
    });
    stream.on("error", (error) => resolve(String(error)));
    stream.once("close", () => resolve(text === "" ? `code ${stream.rstCode}` : text));
    stream.setTimeout(PATIENCE_MS, () => resolve("no answer"));
  });
}
