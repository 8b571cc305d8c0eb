/** A client in Go, with generated code. */
import { cpSync } from "node:fs";
import { join } from "node:path";
import { BUILD_FOLDER, generate, installed, linesOf, run } from "./programs.ts";

const MODULE = "stet.test/client";
const MESSAGES = "google.golang.org/protobuf/cmd/protoc-gen-go@v1.36.12";
const SERVICES = "google.golang.org/grpc/cmd/protoc-gen-go-grpc@v1.6.2";

/** Resolves with what the client says. @param address of the ingress, as host:port */
export async function runGo(address: string): Promise<readonly string[]> {
  const folder = join(BUILD_FOLDER, "go");
  cpSync(join(import.meta.dirname, "go"), folder, { recursive: true });
  const packages = ["sample", "ingress", "orders"].map(
    (name) => `M${name}.proto=${MODULE}/${name};${name}`,
  );
  const plugin = { out: folder, opt: [`module=${MODULE}`, ...packages] };
  await generate([
    { local: await installed("protoc-gen-go", MESSAGES), ...plugin },
    { local: await installed("protoc-gen-go-grpc", SERVICES), ...plugin },
  ]);
  const client = join(folder, "client");
  await run("go", ["-C", folder, "build", "-o", client, "."]);
  return linesOf(await run(client, [address]));
}
