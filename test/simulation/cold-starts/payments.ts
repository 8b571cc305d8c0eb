import type { Handler } from "../nodes/sim-attempt.ts";
import type { SimCaller } from "../nodes/sim-caller.ts";
import type { SimLedger } from "../nodes/sim-ledger.ts";
import type { HttpRequest } from "../nodes/sim-ports.ts";

const WORKER_RESTART_MS = 2_000;

/** The name of a payment is its idempotency key. */
export interface Payment {
  readonly name: string;
  readonly account: string;
  /** The true time before which a delayed payment must not run. */
  readonly dueMs?: number;
}

/**
 * The clients and the handler of a bank, whose accounts list their payments. Both judge only what
 * reaches them over HTTP, by the true time.
 */
export class Payments {
  /** While this is set, each payment crashes the worker. */
  isDatabaseDown = false;
  /** The requests that have no answer yet. */
  readonly open = new Set<string>();
  readonly #ledger: SimLedger;
  readonly #caller: SimCaller;
  readonly #answers = new Map<string, string>();

  constructor(ledger: SimLedger, caller: SimCaller) {
    this.#ledger = ledger;
    this.#caller = caller;
  }

  readonly handlers = new Map<string, Handler>([
    ["Ledger/read", async (attempt) => (await attempt.get("paid")) ?? []],
    [
      "Ledger/append",
      async (attempt, input) => {
        const { name, dueMs } = input as Payment;
        if (dueMs !== undefined) this.#ledger.checkDue(name, dueMs);
        const paid = ((await attempt.get("paid")) ?? []) as string[];
        if (paid.includes(name)) this.#ledger.violate(`${name} is paid twice`);
        await attempt.run("pay", () => {
          if (this.isDatabaseDown) attempt.deployment.crash(WORKER_RESTART_MS);
        });
        await attempt.set("paid", [...paid, name]);
        return paid.length;
      },
    ],
  ]);

  /** Asks for each result, which has to be the same as at any time before. */
  call(payments: readonly Payment[]): void {
    for (const payment of payments) {
      const { name, account } = payment;
      this.#post(`${account}/append`, payment, (answer) => {
        const first = this.#answers.get(name) ?? answer;
        this.#answers.set(name, first);
        if (answer !== first) this.#ledger.violate(`${name} has the results ${first}, ${answer}`);
      });
    }
  }

  send(payments: readonly Payment[]): void {
    for (const payment of payments) {
      const { account, dueMs } = payment;
      const query = dueMs === undefined ? "" : `?delay=${dueMs - this.#ledger.nowMs()}ms`;
      this.#post(`${account}/append/send${query}`, payment);
    }
  }

  /** Waits for the ends of payments that were sent. Sending them again would hide a lost one. */
  attach(payments: readonly Payment[]): void {
    for (const { name, account } of payments) {
      const path = `/restate/invocation/Ledger/${account}/append/${name}/attach`;
      this.#ask(name, { port: "ingress", method: "GET", path });
    }
  }

  /** Reads the accounts of these payments. They have to list each of them once, and no other. */
  audit(payments: readonly Payment[]): void {
    for (const [account, own] of Map.groupBy(payments, (payment) => payment.account)) {
      this.#post(`${account}/read`, undefined, (answer) => {
        const found = (JSON.parse(answer) as string[]).toSorted().join();
        const expected = own.map(({ name }) => name).toSorted();
        if (found !== expected.join())
          this.#ledger.violate(`${account}: ${found}, not ${expected}`);
      });
    }
  }

  #post(target: string, json: Payment | undefined, judge?: (answer: string) => void): void {
    const path = `/Ledger/${target}`;
    const headers = json === undefined ? {} : { "idempotency-key": json.name };
    this.#ask(json?.name ?? path, { port: "ingress", method: "POST", path, headers, json }, judge);
  }

  #ask(what: string, request: HttpRequest, judge?: (answer: string) => void): void {
    this.open.add(what);
    void this.#caller.request(request).then(({ status, body }) => {
      const answer = new TextDecoder().decode(body);
      this.open.delete(what);
      if (status < 300) judge?.(answer);
      else this.#ledger.violate(`${what} gets ${status} ${answer}`);
    });
  }
}
