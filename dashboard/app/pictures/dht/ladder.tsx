/** Shows a lookup as a table with one row per node. The bits that an id shares with the key form a bar. */
import type { RecordedLookup } from '@skep/contract/cluster/lookups';
import { hexagon } from '../../shell/sign.tsx';
import { Icon } from '../parts.tsx';
import { binaryOf, hopsOf, isFake, resultOf, rowsAt, sharedBits } from './model.ts';

const SHOWN_BITS = 12;

export const Mark = ({ kind }: { kind: 'searcher' | 'answered' | 'waiting' | 'overdue' | 'fake' }) => (
  <Icon>
    <path class={`lookup-mark ${kind}`} d={kind === 'fake' ? 'M0-6.5 7 5.5H-7Z' : hexagon(6.5)} />
  </Icon>
);

export function Ladder({ lookup, timeMs }: { lookup: RecordedLookup; timeMs: number }) {
  const { key, asked, ownId, slot } = lookup;
  const rows = rowsAt(lookup, timeMs);
  // The rows keep their final places while the lookup runs. The searcher has the place 0.
  const order = rowsAt(lookup, Infinity).map(({ index }) => index);
  const placeOf = (index = -1) => 1 + order.indexOf(index);

  function idOf(id: string | undefined) {
    const [bits, digits] = [sharedBits(key, id), id ? binaryOf(id).slice(0, SHOWN_BITS) : ''];
    return (
      <>
        <td class="digits">
          <mark>{digits.slice(0, bits)}</mark>
          {digits.slice(bits)}
        </td>
        <td class="count">{id && bits}</td>
      </>
    );
  }

  return (
    <table style={{ '--rows': asked.length + 2, '--hops': hopsOf(lookup) }}>
      <tbody>
        <tr>
          {['Hop', 'Path', 'Node', 'Start of the id', 'Shared bits', 'Answer'].map((title) => (
            <th key={title}>{title}</th>
          ))}
        </tr>
        <tr class="strong">
          <td />
          <td class="path">
            <Mark kind="searcher" />
          </td>
          <td>{slot}</td>
          {idOf(ownId)}
          <td>asks</td>
        </tr>
        {rows.map((row, count) => {
          const { index, node, hop, state } = row;
          const kind = isFake(node) ? 'fake' : state;
          const startsHop = hop !== rows[count - 1]?.hop;
          // The line's units are hops and rows. It starts at the node that named this one.
          const y = placeOf(node.namedBy) - placeOf(index);
          return (
            <tr
              key={index}
              class={startsHop ? `${kind} first` : kind}
              style={{ gridRow: placeOf(index) + 2 }}
            >
              <td>{startsHop && hop}</td>
              <td class="path" style={{ '--hop': hop }}>
                <svg class="named" viewBox="0 -0.5 1 1" preserveAspectRatio="none" aria-hidden="true">
                  <path d={`M0 ${y}C0.6 ${y} 0 0 1 0`} />
                </svg>
                <Mark kind={kind} />
              </td>
              <td class="who">{node.slot ?? 'fake'}</td>
              {idOf(node.id)}
              <td class={state === 'answered' && node.answer!.peers > 0 ? 'strong' : 'result'}>
                {timeMs >= lookup.endMs && node.isNearest && '★ '}
                {resultOf(row)}
              </td>
            </tr>
          );
        })}
        <tr class="strong first key">
          <td colSpan={3}>The file’s key</td>
          {idOf(key)}
        </tr>
      </tbody>
    </table>
  );
}
