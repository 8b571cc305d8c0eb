/**
 * Someone signs in at an identity provider. The console is behind a proxy that ends TLS, puts
 * something before its path, and leads each request to another one of three nodes.
 */
import { readFileSync } from "node:fs";
import { request } from "node:http";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { chromium, type Page } from "playwright-core";
import { findChromium } from "#fixtures/chromium";
import { CLIENT, startIdentityProvider } from "#fixtures/identity-provider";
import { startThreeNodes } from "./sample/three-nodes.ts";
import { SCREENS } from "./visitor.ts";

const LOOKS = {
  light: SCREENS[1440],
  dark: { ...SCREENS[1440], colorScheme: "dark" },
  phone: SCREENS[360],
} as const;

const CERTIFICATES = join(import.meta.dirname, "../../fixtures/certificates");
const PATH = "/tools/stet";
const TIMEOUT_MS = 20_000;

/** Returns what was wrong, in words. Takes pictures of the page that asks who someone is. */
export async function watchSignIn(pictures: string): Promise<readonly string[]> {
  const problems: string[] = [];
  const proxy = await startProxy();
  const console = `https://localhost:${proxy.port}${PATH}`;
  const provider = await startIdentityProvider([`${console}/stet/access/callback`]);
  const nodes = await startThreeNodes({
    IDENTITY_PROVIDERS__COMPANY__TITLE: "Example Inc.",
    IDENTITY_PROVIDERS__COMPANY__ISSUER: provider.issuer,
    IDENTITY_PROVIDERS__COMPANY__CLIENT_ID: CLIENT.id,
    IDENTITY_PROVIDERS__COMPANY__CLIENT_SECRET: CLIENT.secret,
    IDENTITY_PROVIDERS__COMPANY__ROLES: "{ops: operator}",
  });
  proxy.leadTo(nodes.map(({ admin }) => admin));
  const browser = await chromium.launch({ executablePath: findChromium() });
  const open = async (look: keyof typeof LOOKS): Promise<Page> => {
    const context = await browser.newContext({ ...LOOKS[look], ignoreHTTPSErrors: true });
    // Pages of the provider would load fonts from elsewhere.
    await context.route(/^https?:\/\/(?!localhost|127\.0\.0\.1)/, (route) => route.abort());
    const page = await context.newPage();
    page.setDefaultTimeout(TIMEOUT_MS);
    return page;
  };
  try {
    for (const look of ["light", "dark", "phone"] as const) {
      const page = await open(look);
      await page.goto(`${console}/ui/`);
      await page.getByRole("button", { name: "Sign in with Example Inc." }).waitFor();
      await page.screenshot({ path: join(pictures, `sign-in-${look}.png`) });
    }
    const page = await open("light");
    await signIn(page, `${console}/ui/cluster`, "eve");
    await page.getByText("eve@example.com has no role here").waitFor();
    await page.screenshot({ path: join(pictures, "sign-in-refused.png") });
    await page.context().clearCookies();
    await signIn(page, `${console}/ui/cluster`, "ada");
    await page.getByText("node-3").first().waitFor();
    if (page.url() !== `${console}/ui/cluster`) problems.push(`sign in: leads to ${page.url()}`);
    await page.screenshot({ path: join(pictures, "signed-in.png") });
    await page.getByRole("button", { name: "Sign out" }).click();
    await page.getByRole("button", { name: "Sign in with Example Inc." }).waitFor();
  } catch (error) {
    problems.push(`sign in: ${(error as Error).message}`);
  } finally {
    await browser.close();
    await Promise.all(nodes.map((node) => node.dispose()));
    await provider.close();
    proxy.close();
  }
  return problems;
}

async function signIn(page: Page, address: string, person: string): Promise<void> {
  await page.goto(address);
  await page.getByRole("button", { name: "Sign in with Example Inc." }).click();
  await page.locator("[name=login]").fill(person);
  await page.locator("[name=password]").fill("anything");
  await page.locator("[type=submit]").click();
  await page.getByRole("button", { name: "Continue" }).click();
}

/** Leads requests below `PATH` to one node after the other. */
async function startProxy() {
  const file = (name: string) => readFileSync(join(CERTIFICATES, name));
  let nodes: readonly string[] = [];
  let count = 0;
  const server = createServer({ cert: file("node.crt"), key: file("node.key") }, (from, to) => {
    const { url = "", method, headers } = from;
    const node = nodes[count++ % nodes.length];
    const passed = request(`${node}${url.replace(PATH, "")}`, { method, headers });
    passed.on("response", (answer) => {
      to.writeHead(answer.statusCode ?? 502, answer.headers);
      answer.pipe(to);
    });
    passed.on("error", () => to.destroy());
    to.on("close", () => passed.destroy());
    from.pipe(passed);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return {
    port: (server.address() as AddressInfo).port,
    leadTo(addresses: readonly string[]) {
      nodes = addresses;
    },
    close() {
      server.closeAllConnections();
      server.close();
    },
  };
}
