/** What a check is given: the server, the SDK services, the mock, and names of its own. */

import { randomBytes } from "node:crypto";

import { MethodCaller, NamingCaller } from "./calls/grpc-caller.ts";
import type { JsonObject } from "./http.ts";
import type { MockDeployment, Script } from "./mock.ts";
import { MockServer } from "./mock.ts";
import { Server, type ServerAccess } from "./server.ts";
import { serveMock } from "./serving/serve-mock.ts";
import { serveSdk } from "./serving/serve-sdk.ts";
import type { Served, ServerOrigins } from "./serving/served.ts";
import type { ServerOptions, TargetKind } from "./target.ts";
import type { Way } from "./way.ts";

interface Deployments {
  readonly mock: MockServer;
  /** The mock as servers reach it. */
  readonly scripted: Served;
  readonly sdk: Served;
}

/** Everything the checks of one column share. */
export class Fixture {
  readonly way: Way;
  readonly server: Server;
  readonly mock: MockServer;
  readonly #deployments: Deployments;
  readonly #dedicated = new Map<string, Promise<Server>>();
  readonly #turns = new Map<string, Promise<unknown>>();

  private constructor(way: Way, server: Server, deployments: Deployments) {
    this.way = way;
    this.server = server;
    this.mock = deployments.mock;
    this.#deployments = deployments;
  }

  /**
   * Serves the deployments, starts a server, and registers the SDK services.
   *
   * @param running a server that runs already, instead
   */
  static async open(way: Way, running?: ServerOrigins): Promise<Fixture> {
    const mock = new MockServer(way);
    const scripted = await serveMock(way.serves, await mock.listen());
    mock.uri = scripted.uri;
    const deployments = { mock, scripted, sdk: await serveSdk(way.serves) };
    const access = accessOf(way, deployments);
    const server =
      running === undefined
        ? await Server.start({ kind: way.target }, access)
        : new Server(way.target, running, access);
    const fixture = new Fixture(way, server, deployments);
    await fixture.#prepare(server);
    await fixture.registerSdk(server);
    return fixture;
  }

  /** Lets a new server find what dials in. */
  async #prepare(server: Server): Promise<Server> {
    const { scripted, sdk } = this.#deployments;
    await Promise.all([scripted.follow(server.origins), sdk.follow(server.origins)]);
    return server;
  }

  /** Registers the SDK services with a server. */
  async registerSdk(server: Server): Promise<void> {
    const answer = await server.register(this.#deployments.sdk.uri, { force: true });
    if (answer.status !== 201 && answer.status !== 200) {
      throw new Error(`Cannot register the SDK services: ${answer.describe()}`);
    }
  }

  /**
   * Runs `work` with a server of its own settings, started on first use and kept for the checks
   * that name it too; those run one after another.
   */
  dedicated<T>(
    name: string,
    options: Omit<ServerOptions, "kind">,
    work: (server: Server) => Promise<T>,
  ): Promise<T> {
    let starting = this.#dedicated.get(name);
    if (starting === undefined) {
      const access = accessOf(this.way, this.#deployments);
      starting = Server.start({ kind: this.way.target, ...options }, access).then((server) =>
        this.#prepare(server),
      );
      this.#dedicated.set(name, starting);
    }
    const server = starting;
    const turn = (this.#turns.get(name) ?? Promise.resolve()).then(async () => work(await server));
    this.#turns.set(
      name,
      turn.catch(() => {}),
    );
    return turn;
  }

  async close(): Promise<void> {
    for (const starting of this.#dedicated.values()) {
      await starting.then(
        (server) => server.stop(),
        () => {},
      );
    }
    await this.server.stop();
    const { mock, scripted, sdk } = this.#deployments;
    for (const open of [scripted, sdk, mock]) open.close();
  }
}

function accessOf({ calls }: Way, { mock, sdk }: Deployments): ServerAccess {
  const { registration, settings } = sdk;
  switch (calls) {
    case "http":
      return { registration, settings };
    case "grpc-by-name":
      return { registration, callerOf: (origin) => new NamingCaller(origin) };
    case "grpc-methods": {
      const givesBytes = (service: string) => mock.serves(service);
      return { registration, callerOf: (origin) => new MethodCaller(origin, givesBytes) };
    }
  }
}

/** The view one check has of the fixture. */
export class CheckContext {
  readonly target: TargetKind;
  readonly server: Server;
  readonly fixture: Fixture;
  readonly #leaving = Promise.withResolvers<never>();
  #deployments: MockDeployment[] = [];

  constructor(fixture: Fixture) {
    this.target = fixture.way.target;
    this.server = fixture.server;
    this.fixture = fixture;
  }

  /** Rejects with `NotThisWay` once a script of the check needs what its way does not have. */
  get left(): Promise<never> {
    return this.#leaving.promise;
  }

  /** A name nobody else uses, fit for keys, scopes and services. */
  unique(prefix = "u"): string {
    return `${prefix}${randomBytes(6).toString("hex")}`;
  }

  /** The expectation for this target where the two differ on purpose. */
  expected<T>(each: { readonly oracle: T; readonly stet: T }): T {
    return each[this.target];
  }

  /** Adds a mock deployment without registering it. */
  mock(manifest: JsonObject, scripts: Readonly<Record<string, Script>> = {}): MockDeployment {
    const deployment = this.fixture.mock.add(manifest, scripts, this.#leaving.reject);
    this.#deployments.push(deployment);
    return deployment;
  }

  /** Adds and registers a mock deployment; fails when the registration does. */
  async deploy(
    manifest: JsonObject,
    scripts: Readonly<Record<string, Script>> = {},
    server = this.server,
  ): Promise<MockDeployment & { readonly id: string }> {
    const deployment = this.mock(manifest, scripts);
    const answer = (await server.register(deployment.uri)).expect(201);
    return Object.assign(deployment, { id: String(answer.object()["id"]) });
  }
}
