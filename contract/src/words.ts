/** Helpers for English messages. */

/** For example "1 node" and "2 nodes". */
export function countOf(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`;
}

/** The first line of a message, without a last sentence that announces the next lines, such as "Its log ends with:". */
export function firstLineOf(message: string): string {
  return message.split('\n')[0]!.replace(/\. [^.]*:$/, '.');
}

const MAX_LISTED_NAMES = 12;

/** Joins names with commas. A long list ends with the number of the others. */
export function shortList(names: readonly string[]): string {
  const listed = names.slice(0, MAX_LISTED_NAMES).join(', ');
  return names.length > MAX_LISTED_NAMES ? `${listed} and ${names.length - MAX_LISTED_NAMES} more` : listed;
}

/** Agents write their reasons as clauses. */
export function sentenceOf(clause: string | undefined): string | undefined {
  return clause
    ?.replace(/^(it|the) /, (word) => word[0]!.toUpperCase() + word.slice(1))
    .replace(/(?<![.\s])$/, '.');
}
