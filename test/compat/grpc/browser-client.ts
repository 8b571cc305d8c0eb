/** A page in a browser, with generated code and gRPC-Web, from another origin than the ingress. */
import { cpSync, readFileSync } from "node:fs";
import { createServer } from "node:http";
import { createRequire } from "node:module";
import { join } from "node:path";
import process from "node:process";
import { build } from "esbuild";
import { findChromium } from "#fixtures/chromium";
import { generate, protos, run, TOOLS_FOLDER } from "./programs.ts";

const HERE = import.meta.dirname;
const REPOSITORY = join(HERE, "../../..");
const HEALTH = join(REPOSITORY, "proto", "reflected", "health.proto");
const COMPILER = join(REPOSITORY, "node_modules", "typescript", "bin", "tsc");

/** The part of the library that drives the browser. */
interface Playwright {
  readonly chromium: {
    launch(options: { readonly executablePath: string }): Promise<Browser>;
  };
}
interface Browser {
  newPage(): Promise<Page>;
  close(): Promise<void>;
}
interface Page {
  goto(url: string): Promise<unknown>;
  evaluate<T>(script: string): Promise<T>;
}

/** Resolves with what the page says. @param address of the ingress, as host:port */
export async function runBrowser(address: string): Promise<readonly string[]> {
  const executablePath = findChromium();
  const script = await bundlePage();
  const { chromium } = createRequire(join(TOOLS_FOLDER, "/"))("playwright-core") as Playwright;
  const server = createServer((_, response) => {
    response.setHeader("content-type", "text/html; charset=utf-8");
    response.end(`<!doctype html><title>gRPC-Web</title><script>${script}</script>`);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const browser = await chromium.launch({ executablePath });
  try {
    const page = await browser.newPage();
    const { port } = server.address() as { readonly port: number };
    await page.goto(`http://127.0.0.1:${port}/`);
    return await page.evaluate(`callAll(${JSON.stringify(`http://${address}`)})`);
  } finally {
    await browser.close();
    server.closeAllConnections();
    server.close();
  }
}

/** The script of the page, with everything that it needs. */
async function bundlePage(): Promise<string> {
  const folder = join(TOOLS_FOLDER, "page");
  cpSync(join(HERE, "browser"), folder, { recursive: true });
  const files = protos("browser-protos");
  cpSync(HEALTH, join(files, "health.proto"));
  const out = join(folder, "generated");
  await generate([{ local: "protoc-gen-es", out, opt: ["target=ts"] }], files);
  const page = join(folder, "page.ts");
  const outfile = join(folder, "page.js");
  await run(process.execPath, [COMPILER, "-p", folder]);
  await build({ entryPoints: [page], bundle: true, outfile, logLevel: "warning" });
  // The end of a script would end the element that it is in.
  return readFileSync(outfile, "utf8").replaceAll("</script", "<\\/script");
}
