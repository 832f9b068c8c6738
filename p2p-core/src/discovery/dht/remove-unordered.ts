/** Removes an element that is in the list, and moves the last one into the gap. */
export function removeUnordered<T>(list: T[], element: T): void {
  list[list.indexOf(element)] = list.at(-1)!;
  list.pop();
}
