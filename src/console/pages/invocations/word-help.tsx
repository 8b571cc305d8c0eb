const WORDS = [
  ["failing", "will be tried again"],
  ["failed", "ended with an error"],
  ["unfinished", "queued, running, waiting, …"],
  ["since:1h", "or since:today, until:"],
  ["service:", "also handler:, deployment:"],
  ["key:", "of an object or workflow"],
  ["input:", "a part of the input"],
  ["result:", "a part of the result"],
  ["error:", "a part of the message"],
  ["step:", "where it failed"],
  ["waits:", "lock, timer, call, promise, …"],
  ["took:>5s", "from first attempt to end"],
  ["tries:>3", "attempts"],
] as const;

interface WordHelpProps {
  readonly typed: string;
  readonly onPick: (word: string) => void;
}

/** Words that begin like the last one in the field, while it is written in. */
export function WordHelp({ typed, onPick }: WordHelpProps) {
  const last = typed.split(" ").at(-1) ?? "";
  return (
    <div class="sheet words small">
      {WORDS.filter(([word]) => word.startsWith(last)).map(([word, meaning]) => (
        <button
          type="button"
          class="plain"
          key={word}
          tabIndex={-1}
          // The field keeps the focus.
          onMouseDown={(event) => {
            event.preventDefault();
            onPick(word);
          }}
        >
          <span class="mono">{word}</span> <span class="soft">{meaning}</span>
        </button>
      ))}
      <p class="soft">
        <kbd>Enter</kbd> looks for any other text in inputs, results, keys and errors. A comma means
        or, a minus not; quotes keep spaces.
      </p>
    </div>
  );
}
