import { NodeProcess, type Target } from "#fixtures/node-process";
import { ask } from "./answer.ts";
import type { TableColumn } from "./queries.ts";
import { Workload } from "./workload.ts";

/** A server with the invocations of the workload. */
export class Subject {
  readonly #node: NodeProcess;
  readonly #workload: Workload;
  readonly #queues = new Map<string, string>();
  #deployment = "";
  /** What its ids stand for. */
  readonly names = new Map<string, string>();

  private constructor(node: NodeProcess, workload: Workload) {
    this.#node = node;
    this.#workload = workload;
  }

  static async start(target: Target, endpoint: string): Promise<Subject> {
    const node = await NodeProcess.start({ target });
    // Of the same length for all, which shows in the journal.
    const label = `subject-${target.padEnd(10, "-")}`;
    const workload = new Workload(node, label);
    const subject = new Subject(node, workload);
    await workload.begin(endpoint);
    await subject.#readNames(label);
    return subject;
  }

  get admin(): string {
    return this.#node.admin;
  }

  /** Puts ids where a statement names what they stand for. */
  fill(sql: string): string {
    return sql
      .replace(/\{id:(\w+)\}/g, (_all, name: string) => this.#workload.ids.get(name) ?? "")
      .replace(/\{vq:(\w+)\}/g, (_all, name: string) => this.#queues.get(name) ?? "")
      .replaceAll("{dp}", this.#deployment);
  }

  /** All columns that there are. */
  async columns(): Promise<readonly TableColumn[]> {
    return this.#rows(
      "SELECT table_name AS name, column_name AS column, data_type AS type " +
        "FROM information_schema.columns WHERE table_schema = 'public'",
    );
  }

  async stop(): Promise<void> {
    this.#workload.end();
    await this.#node.dispose();
  }

  async #readNames(label: string): Promise<void> {
    for (const [name, id] of this.#workload.ids) this.names.set(id, name);
    this.names.set(label, "subject");
    const rows = await this.#rows<{ readonly id: string; readonly queue: string }>(
      "SELECT id, vqueue_id AS queue FROM sys_invocation ORDER BY created_at",
    );
    for (const { id, queue } of rows) {
      const name = this.names.get(id) ?? "";
      this.#queues.set(name, queue);
      if (!this.names.has(queue)) this.names.set(queue, `queue of ${name}`);
    }
    const [deployment] = await this.#rows<{ readonly id: string }>("SELECT id FROM sys_deployment");
    this.#deployment = deployment?.id ?? "";
  }

  async #rows<Row>(sql: string): Promise<readonly Row[]> {
    const answer = await ask(this.admin, sql);
    if ("error" in answer) throw new Error(`${sql}: ${answer.error}`);
    return JSON.parse(answer.rows) as readonly Row[];
  }
}
