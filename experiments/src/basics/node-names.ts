const MAX_NAMED = 5;

/** Lists the first few nodes, and counts the others. */
export function named(slots: readonly string[] = []): string {
  const more = slots.length > MAX_NAMED ? ` and ${slots.length - MAX_NAMED} more` : '';
  return slots.slice(0, MAX_NAMED).join(', ') + more;
}
