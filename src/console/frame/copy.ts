/** Copies text to the clipboard. */
export async function copyText(text: string): Promise<void> {
  // Browsers offer the Clipboard API only over HTTPS and on localhost.
  if (navigator.clipboard !== undefined) return navigator.clipboard.writeText(text);
  const give = (event: ClipboardEvent): void => {
    event.preventDefault();
    event.clipboardData?.setData("text/plain", text);
  };
  document.addEventListener("copy", give, { once: true });
  document.execCommand("copy");
  document.removeEventListener("copy", give);
}
