/** What one stream should show, said without offsets, resets or rows. */

interface Writer {
  readonly id: string;
  readonly caller: string;
  readonly keeps: boolean;
  draft: string | undefined;
}

interface Draft {
  readonly messages: string[];
  isKept: boolean;
}

export class StreamModel {
  /** What a reader sees who obeys the resets, each message with its draft while that is open. */
  #shown: { readonly text: string; draft: string | undefined }[] = [];
  readonly drafts = new Map<string, Draft>();
  writer: Writer | undefined;
  owner: string | undefined;
  isClosed = false;

  get shown(): string[] {
    return this.#shown.map(({ text }) => text);
  }

  /** All that comes before the open draft. */
  get committed(): string[] {
    const open = this.#shown.findIndex(({ draft }) => draft !== undefined);
    return open < 0 ? this.shown : this.shown.slice(0, open);
  }

  append(texts: readonly string[], draft?: string): boolean {
    if (this.isClosed || (draft !== undefined && draft !== this.writer?.draft)) return false;
    this.#shown.push(...texts.map((text) => ({ text, draft })));
    if (draft !== undefined) this.drafts.get(draft)?.messages.push(...texts);
    return true;
  }

  open(writer: Writer): boolean {
    if (this.isClosed || this.writer !== undefined) return false;
    this.writer = writer;
    return true;
  }

  begin(draft: string): void {
    this.#endDraft(false);
    if (this.writer !== undefined) this.writer.draft = draft;
    this.drafts.set(draft, { messages: [], isKept: false });
  }

  commit(caller: string, id: string, count: number): boolean {
    if (this.writer?.caller !== caller) return false;
    const draft = this.drafts.get(id);
    const isRight = draft?.messages.length === count;
    this.#endDraft(isRight && this.writer.draft === id);
    this.writer = undefined;
    if (isRight && !draft.isKept) draft.isKept = this.append(draft.messages);
    return isRight;
  }

  abandon(caller: string | undefined): void {
    if (this.writer === undefined || this.writer.caller !== caller) return;
    this.#endDraft(this.writer.keeps);
    this.writer = undefined;
  }

  close(): void {
    this.abandon(this.writer?.caller);
    this.isClosed = true;
  }

  #endDraft(isKept: boolean): void {
    const draft = this.drafts.get(this.writer?.draft ?? "");
    if (draft !== undefined) draft.isKept = isKept;
    const left = this.#shown.filter((each) => isKept || each.draft === undefined);
    this.#shown = left.map(({ text }) => ({ text, draft: undefined }));
  }
}
