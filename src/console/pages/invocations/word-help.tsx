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

/** Suggests filter words that begin with the word that the user is typing. */
export function FilterSuggestions({ typed, onPick }: WordHelpProps) {
  const last = typed.split(" ").at(-1) ?? "";
  return (
    <div class="sheet words small">
      {WORDS.filter(([word]) => word.startsWith(last)).map(([word, meaning]) => (
        <button
          type="button"
          class="plain"
          key={word}
          tabIndex={-1}
          // Keep the focus in the field.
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
