/** Gives the orders their contract, as a user would: from the `.proto` file alone. */
import { cpSync } from "node:fs";
import { join } from "node:path";
import { BUILD_FOLDER, buf, run } from "../programs.ts";

const LAUNCHER = join(import.meta.dirname, "../../../../src/cli/launcher.js");

/** @param address of the node's own port */
export async function setContract(address: string): Promise<void> {
  const folder = join(BUILD_FOLDER, "contract");
  const set = join(BUILD_FOLDER, "orders.binpb");
  cpSync(join(import.meta.dirname, "orders.proto"), join(folder, "orders.proto"));
  await buf("build", folder, "--output", set);
  const key = ["--key", "order_id"];
  await run(LAUNCHER, ["contracts", "set", "Orders", set, ...key, "--address", address]);
}
