/** What the README begins with, on a node that was installed from a package. */
import { registerSample } from "#fixtures/sample/registration";

/** Where a node answers. */
export interface Addresses {
  readonly ingress: string;
  readonly admin: string;
}

/** Registers the sample and calls it. @param port of the sample @throws Error at what is wrong */
export async function callFirst(node: Addresses, port: number): Promise<void> {
  const refusal = await registerSample(node.admin, port);
  if (refusal !== undefined) throw new Error(refusal);
  await callRegistered(node);
}

/** Calls the sample, which the node knows already. @throws Error at what is wrong */
export async function callRegistered(node: Addresses): Promise<void> {
  const greeting = await call(node, "Greeter/greet", "Ada");
  if (!String(greeting).startsWith("Hello Ada")) throw new Error(`it greets with ${greeting}`);
  const console = await fetch(`${node.admin}/ui/`);
  if (!(await console.text()).includes("<script")) throw new Error("there is no console");
  await count(node, 1);
}

/** Counts one more. @throws Error unless the sum is right, which has to outlive the process */
export async function count(node: Addresses, expected: number): Promise<void> {
  const sum = await call(node, "Counter/ada/add", 1);
  if (sum !== expected) throw new Error(`it counts ${sum} instead of ${expected}`);
}

async function call({ ingress }: Addresses, path: string, input: unknown): Promise<unknown> {
  const response = await fetch(`${ingress}/${path}`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(input),
  });
  return await response.json();
}
