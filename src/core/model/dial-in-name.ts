/** What deployments may be called whose handlers dial in: a name is the host of their address. */
const NAME = /^[a-z0-9.-]{1,100}$/;

/** The rule, as advice for people. */
export const DIAL_IN_NAME_RULE = "take up to 100 small letters, digits, dots and dashes";

/** True for `shop` of `dial-in://shop`. */
export function isDialInName(text: string): boolean {
  return NAME.test(text);
}
