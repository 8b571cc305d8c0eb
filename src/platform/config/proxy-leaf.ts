import { parseHostPattern, parseProxyUrl } from "#platform/outbound/index";
import type { Setting } from "./layers.ts";
import { settingCodec, textList } from "./leaf.ts";
import { secretAddress } from "./secret-leaf.ts";
import { ValueError } from "./value-error.ts";

/** The address of an HTTP proxy; empty for none. */
export function proxyAddress(): ReturnType<typeof secretAddress> {
  const accepted = "the address of an HTTP proxy, such as http://proxy:3128";
  const parse = (value: unknown): string => {
    if (typeof value === "string" && isProxyAddress(value)) return value;
    throw new ValueError(accepted, value);
  };
  return secretAddress(settingCodec(accepted, parse));
}

/** Targets that bypass the proxy, as a list or a comma-separated string. */
export function proxyExemptions(): ReturnType<typeof settingCodec<string>> {
  const accepted = "names, addresses and networks, such as .internal,10.0.0.0/8";
  return settingCodec(accepted, (value) => {
    const items: readonly unknown[] = Array.isArray(value) ? value : [value];
    if (items.every((item) => typeof item === "string")) return items.join(",");
    throw new ValueError(accepted, value);
  });
}

/** A list of host patterns (names, addresses and networks), in the syntax of `no-proxy`. */
export function hostPatterns(): ReturnType<typeof textList> {
  const accepted = "names, addresses and networks, such as .internal,10.0.0.0/8";
  const several = textList("names, addresses and networks");
  return settingCodec(accepted, (value) => {
    const patterns = value === "" ? [] : several.parse(value);
    const wrong = patterns.find((each) => each !== "*" && parseHostPattern(each) === undefined);
    if (wrong !== undefined) throw new ValueError(accepted, wrong);
    return patterns;
  });
}

/** True for `HTTP_PROXY=socks5://…` and the like, which is meant for other programs. */
export function isProxyForOtherPrograms({ key, value, mayBeForeign }: Setting): boolean {
  const isProxy = key === "worker.invoker.http-proxy" || key === "worker.invoker.https-proxy";
  return mayBeForeign && isProxy && !(typeof value === "string" && isProxyAddress(value));
}

function isProxyAddress(text: string): boolean {
  return text === "" || parseProxyUrl(text) !== undefined;
}
