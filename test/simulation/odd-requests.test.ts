// Method: thousands of requests, right and wrong, to every route that a whole node describes, under
// virtual time and without any socket. Whatever users send, they get an answer that says what is
// wrong, and the node goes on.
import { setTimeout as sleep } from "node:timers/promises";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { findErrorDefinition } from "#core/errors/index";
import { COMMAND_TYPES } from "#core/model/index";
import { CONTROL_TYPES, encodeFrame } from "#core/service-protocol/index";
import { restate } from "#fixtures/restate-protocol";
import { type ApiDocument, requestsOf } from "./nodes/odd-requests.ts";
import { SimCluster } from "./nodes/sim-cluster.ts";
import {
  type HandlerConnection,
  type HandlerRunner,
  SimDeployment,
} from "./nodes/sim-deployment.ts";
import { SimLedger } from "./nodes/sim-ledger.ts";
import type { HttpAnswer, HttpRequest } from "./nodes/sim-ports.ts";
import { SimWorld } from "./sim-world.ts";

const SEED = 20_261_222;
const ROUNDS = 8;
/** In each round. */
const REQUESTS = 300;
/** A deployment has a minute to answer what it is passed. */
const PATIENCE_MS = 90_000;
/**
 * Modules that are loaded on demand come in real time. The test counts its pauses instead of
 * reading a clock, so that a machine that stands still uses up only one of them.
 */
const LOAD_PAUSES_MAX = 1_500;
const LOAD_PAUSE_MS = 20;
/** Texts that mean something, besides the ids of what there is. */
const WORDS = ["Jobs", "Desk", "Order", "run", "k", "Jobs/run", "/Jobs/run", "1s", "* * * * *"];
const SENT = ["Jobs/run", "Jobs/run", "Desk/k/run", "Order/k/run"];
/** Whoever attaches to it has to wait. */
const DELAYED = "Jobs/run?delay=9d";
const HANDLERS = [{ name: "run" }];
const MANIFEST = {
  protocolMode: "BIDI_STREAM",
  minProtocolVersion: 5,
  maxProtocolVersion: 7,
  services: [
    { name: "Jobs", ty: "SERVICE", handlers: HANDLERS },
    { name: "Desk", ty: "VIRTUAL_OBJECT", handlers: HANDLERS },
    { name: "Order", ty: "WORKFLOW", handlers: [{ name: "run", ty: "WORKFLOW" }] },
  ],
};
/** SQL runs in a thread, which has a time of its own; streams of changes have no end. */
const ELSEWHERE = /^\/(?:query|stet\/(?:summary|invocations|operations|changes))$/;

const ANSWER = Buffer.concat([
  encodeFrame(
    COMMAND_TYPES.output,
    restate.OutputCommandMessage.encode({ value: { content: Buffer.from("done") } }).finish(),
  ),
  encodeFrame(CONTROL_TYPES.end, new Uint8Array(0)),
]);

/** A handler that reads nothing of what it is sent, which may be anything. */
function answerAtOnce(connection: HandlerConnection): HandlerRunner {
  let hasAnswered = false;
  return {
    onBytes() {
      if (hasAnswered) return;
      hasAnswered = true;
      connection.send(ANSWER);
      connection.end();
    },
    onHalfClosed: () => connection.end(),
    onLost: () => undefined,
  };
}

/** A node alone, with services that answer at once. */
class Trial {
  readonly world = new SimWorld(SEED);
  readonly ledger = new SimLedger(this.world);
  readonly cluster: SimCluster;

  constructor() {
    const { world, ledger } = this;
    const deployment = new SimDeployment(world, MANIFEST, () => answerAtOnce);
    this.cluster = new SimCluster({ world, random: world.random.fork(), ledger, deployment });
  }

  async start(): Promise<void> {
    this.world.afterEvent = () => this.cluster.check();
    await this.cluster.start(1);
  }

  /** Registers the services, makes calls, and tells the ids of all that. */
  async refill(port: HttpRequest["port"]): Promise<readonly string[]> {
    const json = { uri: "http://handlers:9080", force: true };
    await this.ask({ port: "admin", method: "POST", path: "/deployments", json });
    const { deployments } = (await this.json("admin", "/deployments")) as {
      readonly deployments: readonly { readonly id: string }[];
    };
    const ids = deployments.map(({ id }) => id);
    for (const target of port === "admin" ? [...SENT, DELAYED] : SENT) {
      const path = `/restate/send/${target}`;
      const answer = await this.ask({ port: "ingress", method: "POST", path });
      ids.push(answer?.headers.get("x-restate-id") ?? "");
    }
    return ids;
  }

  /** Undefined if there is no answer in time. */
  async ask(request: HttpRequest): Promise<HttpAnswer | undefined> {
    const answering = this.cluster.servers[0]?.ask(request);
    for (let pauses = 0; ; pauses++) {
      const answer = await this.#wait(answering);
      if (answer !== undefined || pauses === LOAD_PAUSES_MAX) return answer;
      await sleep(LOAD_PAUSE_MS);
    }
  }

  async #wait(
    answering: Promise<HttpAnswer | undefined> | undefined,
  ): Promise<HttpAnswer | undefined> {
    const { promise: isLate, resolve: giveUp } = Promise.withResolvers<undefined>();
    const timer = this.world.after(PATIENCE_MS, () => giveUp(undefined));
    const answer = await this.world.settle(Promise.race([answering, isLate]), 2 * PATIENCE_MS);
    timer.cancel();
    return answer;
  }

  async json(port: HttpRequest["port"], path: string): Promise<unknown> {
    const answer = await this.ask({ port, method: "GET", path });
    return JSON.parse(new TextDecoder().decode(answer?.body));
  }
}

/** What is wrong with an answer; undefined if nothing is. */
function complaintOf({ port }: HttpRequest, answer: HttpAnswer): string | undefined {
  const { status, headers, body } = answer;
  if (status < 400) return undefined;
  const said = `${status} ${new TextDecoder().decode(body).slice(0, 300)}`;
  if (port === "ingress") {
    return status !== 500 && headers.has("x-restate-error-source") ? undefined : said;
  }
  const code = headers.get("stet-error") ?? "";
  const isTyped = code !== "INTERNAL" && findErrorDefinition(code)?.status === status;
  return isTyped ? undefined : `${code} ${said}`;
}

/** Makes requests, and tells which answers are not as they should be. */
async function complaintsAbout(
  port: HttpRequest["port"],
  describe: (trial: Trial) => Promise<ApiDocument>,
): Promise<readonly string[]> {
  const trial = new Trial();
  await trial.start();
  const complaints: string[] = [];
  for (let round = 0; round < ROUNDS; round++) {
    // What the round before has deleted is there again.
    const known = [...WORDS, ...(await trial.refill(port))];
    const requests = requestsOf(port, await describe(trial), known);
    for (const request of await fc.sample(requests, { seed: SEED + round, numRuns: REQUESTS })) {
      const answer = await trial.ask(request);
      const complaint = answer === undefined ? "no answer" : complaintOf(request, answer);
      if (complaint === undefined) continue;
      const body = new TextDecoder().decode(request.body).slice(0, 300);
      complaints.push(`${request.method} ${request.path.slice(0, 300)} ${body}: ${complaint}`);
    }
  }
  return complaints;
}

test("the admin API answers every request, and gives every refusal its code", async () => {
  const describe = async (trial: Trial): Promise<ApiDocument> => {
    const { paths } = (await trial.json("admin", "/openapi")) as ApiDocument;
    const here = Object.entries(paths).filter(([path]) => !ELSEWHERE.test(path));
    return { paths: Object.fromEntries(here) };
  };

  expect(await complaintsAbout("admin", describe)).toEqual([]);
});

test("the ingress answers every request, and says that a refusal is its own", async () => {
  const describe = async (trial: Trial): Promise<ApiDocument> => {
    const paths = {};
    for (const { name } of MANIFEST.services) {
      const document = (await trial.json("admin", `/services/${name}/openapi`)) as ApiDocument;
      Object.assign(paths, document.paths);
    }
    return { paths };
  };

  expect(await complaintsAbout("ingress", describe)).toEqual([]);
});
