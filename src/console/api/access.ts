/**
 * Signing in and out. The browser stores the user's credential, which scripts of the page cannot
 * read.
 */

import type { SignInProvider, SignInProviderList, SignInStart } from "#core/api-types/access";
import { ADMIN_API_BASE_URL, currentView, linkTo } from "../frame/router.ts";
import { request } from "./client.ts";

export async function listIdentityProviders(): Promise<readonly SignInProvider[]> {
  const path = ["stet", "access", "providers"];
  return (await request<SignInProviderList>(path)).providers;
}

export async function signInWithToken(token: string): Promise<void> {
  const json = { token, address: ADMIN_API_BASE_URL.href };
  await request(["stet", "access", "session"], { method: "POST", json });
  location.reload();
}

/** Redirects to the identity provider, which redirects back to this page. */
export async function signInWithProvider(provider: string): Promise<void> {
  const { path, query } = currentView.peek();
  const page = linkTo(path, Object.fromEntries(query)).slice(linkTo([]).length);
  const json = { provider, address: ADMIN_API_BASE_URL.href, page };
  const begun = await request<SignInStart>(["stet", "access", "sign-in"], {
    method: "POST",
    json,
  });
  location.assign(begun.location);
}

export async function signOut(): Promise<void> {
  await request(["stet", "access", "session"], { method: "DELETE" });
  location.reload();
}

/** Returns the user's name, or undefined if the console requires no token. */
export function signedInName(): string | undefined {
  return readCookie("stet-name");
}

/** Returns the error of the last failed sign-in, and clears it so that it is shown only once. */
export function takeSignInError(): Error | undefined {
  const text = readCookie("stet-problem");
  // biome-ignore lint/suspicious/noDocumentCookie: its replacement exists over HTTPS only.
  document.cookie = "stet-problem=; Path=/; Max-Age=0";
  return text === undefined ? undefined : new Error(text);
}

function readCookie(name: string): string | undefined {
  const cookies = document.cookie.split("; ").map((each) => each.split("="));
  const value = cookies.find(([key]) => key === name)?.[1];
  return value ? decodeURIComponent(value) : undefined;
}
