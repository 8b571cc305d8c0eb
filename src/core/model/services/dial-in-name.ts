/** Valid names of deployments whose handlers dial in. The name is the host part of the address. */
const NAME = /^[a-z0-9.-]{1,100}$/;

/** The naming rule, worded for error messages. */
export const DIAL_IN_NAME_RULE = "take up to 100 small letters, digits, dots and dashes";

/** Returns whether the text is a valid name, such as `shop` in `dial-in://shop`. */
export function isDialInName(text: string): boolean {
  return NAME.test(text);
}
