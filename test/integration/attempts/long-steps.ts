/** Handlers whose steps work until the test ends them, served over each transport. */
import { once } from "node:events";
import { createServer } from "node:http";
import { createServer as createHttp2Server } from "node:http2";
import type { AddressInfo, Server } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import * as restate from "@restatedev/restate-sdk";
import { createEndpointHandler as fetchHandler } from "@restatedev/restate-sdk/fetch";
import { createEndpointHandler as lambdaHandler } from "@restatedev/restate-sdk/lambda";
import { type AwsMock, functionArn } from "#fixtures/aws-mock";
import { StetProcess } from "#fixtures/stet-process";
import { exchange } from "#fixtures/webhooks";
import { streamOf } from "#libraries/client/index";
import { serveGrpc } from "#libraries/endpoint/index";
import * as stet from "#libraries/handlers/index";

export const TRANSPORTS = ["Http2", "Http1", "Grpc", "DialIn", "Lambda"] as const;
export type Transport = (typeof TRANSPORTS)[number];

/** What the step of one call has done, and what the test wants of it. */
export interface Job {
  starts: number;
  /** The number of its runs that have seen their signal abort. */
  aborts: number;
  /** It silences only the first run, so the counts stay the same however late a test looks. */
  isSilent?: boolean;
  isDone?: boolean;
  /** The headers of its latest attempt. */
  headers?: ReadonlyMap<string, unknown>;
}

interface Site {
  readonly admin: string;
  readonly host: string;
  readonly aws: AwsMock;
  /** The ingress of a node, and the secret for dialling in. */
  readonly ingress: string;
  readonly secret: string;
  /** Returns the ingress that a transport's steps write to, instead of their own node's. */
  viaOf(transport: Transport): string | undefined;
  readonly timeouts: { readonly inactivityTimeout?: number; readonly abortTimeout?: number };
}

const serde = restate.serde.json as restate.Serde<unknown>;
const json = { inputSerde: serde, outputSerde: serde };
const logger = () => undefined;

export class LongSteps {
  readonly #jobs = new Map<string, Job>();
  readonly #closers: (() => unknown)[] = [];

  jobOf(name: string): Job {
    const job = this.#jobs.get(name) ?? { starts: 0, aborts: 0 };
    this.#jobs.set(name, job);
    return job;
  }

  /** Registers a service for each transport, which has its name. */
  async deploy(site: Site): Promise<void> {
    for (const transport of TRANSPORTS) {
      const via = site.viaOf(transport);
      const additional_headers = via === undefined ? {} : { "stet-ingress-url": via };
      const body = { ...(await this.#serve(transport, site)), additional_headers, force: true };
      const { status, json } = await exchange("POST", `${site.admin}/deployments`, body);
      if (status > 201) throw new Error(`${transport} is refused: ${JSON.stringify(json)}`);
    }
  }

  async close(): Promise<void> {
    for (const job of this.#jobs.values()) job.isDone = true;
    for (const close of this.#closers) await close();
  }

  async #serve(transport: Transport, site: Site): Promise<object> {
    const options = { services: [this.#define(transport, site)], logger };
    const listen = async (server: Server) => {
      await once(server.listen(0, site.host), "listening");
      this.#closers.push(() => server.close());
      return `http://${site.host}:${(server.address() as AddressInfo).port}`;
    };
    if (transport === "Lambda") {
      site.aws.functions.set(transport, lambdaHandler(options));
      return { arn: functionArn(transport) };
    }
    if (transport === "Grpc") {
      const handler = fetchHandler({ ...options, bidirectional: true });
      const served = await serveGrpc(handler, { port: 0, host: site.host });
      this.#closers.push(() => served.close());
      return { uri: `grpc://${site.host}:${served.port}` };
    }
    const handler = restate.createEndpointHandler(options);
    if (transport === "Http1")
      return { uri: await listen(createServer(handler)), use_http_11: true };
    const uri = await listen(createHttp2Server(handler));
    if (transport === "Http2") return { uri };
    const to = ["--to", new URL(site.ingress).host, "--admin", site.admin, "--secret", site.secret];
    const process = new StetProcess(["connect", uri, "--name", "steps", ...to]);
    this.#closers.push(() => process.end("SIGKILL"));
    await process.whenSaid("serve as");
    return { uri: "dial-in://steps" };
  }

  async #work(
    context: restate.Context,
    name: string,
    step: { signal: AbortSignal; show(): unknown },
  ) {
    const job = this.jobOf(name);
    const run = ++job.starts;
    job.headers = context.request().attemptHeaders;
    while (job.isDone !== true && !step.signal.aborted) {
      if (job.isSilent !== true || run > 1) await step.show();
      await sleep(250);
    }
    if (step.signal.aborted) job.aborts++;
    return name;
  }

  #define(name: string, { timeouts }: Site) {
    const beating = (context: stet.Context<string | undefined>, job: string) =>
      context.step("work", ({ signal, heartbeat }) =>
        this.#work(context, job, { signal, show: heartbeat }),
      );
    const appending = (context: restate.Context, job: string) => (draft: stet.Draft<string>) =>
      this.#work(context, job, { signal: draft.signal, show: () => draft.append("word") });
    const handlers = {
      beats: (context: restate.Context, job: string) => beating(stet.extend(context), job),
      streams: (context: restate.Context, job: string) =>
        stet.extend(context).stream(job).run("work", appending(context, job)),
      streamsPlainly: (context: restate.Context, job: string) =>
        streamOf<string>(context, job).run("work", appending(context, job)),
      posts: (context: restate.Context, job: string) => this.#post(context, job),
      /** A silent step runs beside one that beats. The compensation beats too. */
      saga: async (plain: restate.Context, job: string) => {
        const context = stet.extend(plain);
        const beside = context.step("beside", ({ signal }) =>
          this.#work(context, `${job}-beside`, { signal, show: () => undefined }),
        );
        try {
          return await Promise.all([beating(context, job), beside]);
        } catch (error) {
          await beating(context, `${job}-undo`);
          return `undone after a ${(error as Error).name}`;
        }
      },
    };
    return restate.service({ name, handlers, options: timeouts });
  }

  /** Streams as the manual shows it for SDKs without the library. */
  async #post(context: restate.Context, key: string): Promise<string> {
    const stream = (method: string, parameter: object) =>
      context.genericCall({ service: "stet.streams", key, method, parameter, ...json });
    const { attemptHeaders, attemptCompletedSignal: signal } = context.request();
    const post = (path: string) =>
      exchange("POST", attemptHeaders.get("stet-ingress-url") + path, {});
    const { begin } = (await stream("open", {})) as { begin: string };
    const draft = await context.run("work", async () => {
      const { id, path } = (await post(begin)).json;
      await this.#work(context, key, { signal, show: () => post(path) });
      return id;
    });
    await stream("commit", { draft });
    return key;
  }
}
