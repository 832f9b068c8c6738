/** What the picture and the list have in common for a node. */

import { computed } from '@preact/signals';
import { statuses } from '@skep/contract/cluster/node-status';
import { isTorrentPeer } from '@skep/contract/cluster/roles';
import { formatShare } from '../model/format.ts';
import type { SignName } from '../model/lines.ts';
import type { NodeMoment } from '../model/moment.ts';
import { amend, route } from '../shell/route.ts';

export const selected = computed(() => route.value.node);
export const toggleSelected = (slot: string) => amend({ node: selected.peek() === slot ? undefined : slot });

/** One or two words on the node's state. Empty for a node that only serves. */
export function wordOf({ state, leads, share, isSeed, reading }: NodeMoment): string {
  if (state !== 'serving') return statuses[state].word;
  if (leads) return 'leads';
  if (reading !== undefined) return reading;
  return share === undefined ? '' : share < 1 ? formatShare(share) : isSeed ? 'seed' : 'done';
}

export function signOf({ state, leads, slot, share, reading }: NodeMoment): SignName {
  if (state !== 'serving') return statuses[state].sign;
  return leads
    ? 'lead'
    : !isTorrentPeer(slot) || (reading && share === undefined)
      ? 'ok'
      : share === 1
        ? 'done'
        : 'wait';
}

const labelOf = (node: NodeMoment) => `${node.slot}, ${wordOf(node) || 'serves'}`;

/** Makes an invisible shape over a drawn node act as its button. The drawing is hidden from screen readers. */
export const buttonProps = (node: NodeMoment) => ({
  class: 'hit',
  role: 'button' as const,
  tabindex: 0,
  'aria-label': labelOf(node),
  'aria-pressed': selected.value === node.slot,
  onClick: () => toggleSelected(node.slot),
  onKeyDown(event: KeyboardEvent) {
    if (event.key !== 'Enter' && event.key !== ' ') return;
    event.preventDefault();
    toggleSelected(node.slot);
  },
});
