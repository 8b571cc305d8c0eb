import type { Admin } from "#api/admin/index";
import type { Ingress } from "#api/ingress/index";
import type { NodePorts } from "#node/world";
import { HttpServer } from "#platform/listener/http-server";
import { Listener } from "#platform/listener/listener";
import { urlOfHostAndPort } from "#platform/listener/port";
import type { TestPortNumbers } from "./api.ts";
import type { ResponseGate } from "./response-gate.ts";

const LISTEN_OPTIONS = { host: "127.0.0.1", isBackground: true } as const;

/**
 * Serves the ingress and the admin API on local ports. There is no node port, since the node is
 * alone.
 */
export class TestPorts implements NodePorts {
  ingressUrl: string | undefined;
  readonly #numbers: TestPortNumbers;
  readonly #gate: ResponseGate | undefined;
  #admin: Listener | undefined;
  #ingress: Ingress | undefined;

  constructor(numbers: TestPortNumbers, gate?: ResponseGate) {
    this.#numbers = numbers;
    this.#gate = gate;
  }

  async open(): Promise<string> {
    return urlOfHostAndPort(LISTEN_OPTIONS.host, 1);
  }

  use(): void {
    // There is nothing to set up, since no other node connects to a test server.
  }

  async serveAdmin(admin: Admin): Promise<string> {
    this.#admin = new Listener({ port: "admin", servers: new HttpServer(admin.handle) });
    return this.#listen(this.#admin, this.#numbers.admin);
  }

  async closeAdmin(): Promise<void> {
    await this.#admin?.close();
  }

  async serveIngress(ingress: Ingress): Promise<string> {
    this.#ingress = ingress;
    const url = await this.#listen(ingress, this.#numbers.ingress);
    this.ingressUrl = new URL(url).origin;
    return url;
  }

  /** Refuses the callers that are still waiting, without a node's usual grace period. */
  async dismissCallers(): Promise<void> {
    await this.#ingress?.close(0);
  }

  async serveNode(): Promise<string> {
    return urlOfHostAndPort(LISTEN_OPTIONS.host, 1);
  }

  async close(): Promise<void> {
    await this.#admin?.close();
    this.#gate?.closePorts();
  }

  async #listen(server: Pick<Listener, "listen">, port = 0): Promise<string> {
    const gate = this.#gate;
    const bound = await server.listen({ ...LISTEN_OPTIONS, port: gate === undefined ? port : 0 });
    const own = "port" in bound ? bound.port : 0;
    return urlOfHostAndPort(
      LISTEN_OPTIONS.host,
      (await gate?.proxyPort(own, { host: LISTEN_OPTIONS.host, port })) ?? own,
    );
  }
}
