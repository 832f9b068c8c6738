/** Joins words into a command line, with quotes where a shell needs them. */
export function shellCommand(words: readonly string[]): string {
  const quoted = (word: string) =>
    /^[\w.,=%/:-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
  return words.map(quoted).join(' ');
}
