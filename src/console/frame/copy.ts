/** Puts a text where it can be pasted from. */
export async function copyText(text: string): Promise<void> {
  // Browsers offer this over HTTPS and on this machine only.
  if (navigator.clipboard !== undefined) return navigator.clipboard.writeText(text);
  const give = (event: ClipboardEvent): void => {
    event.preventDefault();
    event.clipboardData?.setData("text/plain", text);
  };
  document.addEventListener("copy", give, { once: true });
  document.execCommand("copy");
  document.removeEventListener("copy", give);
}
