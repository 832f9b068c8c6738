import { usePoll } from '../shell/hooks.ts';
import { api, isSimulated } from '../shell/session.ts';
import type { Player } from './player.ts';

/** The control API's warnings about taking a node down. The commands print the same ones. `override` labels a way past them. */
export function Warnings({ player, slot, override }: { player: Player; slot: string; override?: string }) {
  const load = () =>
    api.listWarnings({ params: { cluster: player.recording.name }, body: { nodes: [slot] } });
  const { value = [], error } = usePoll(slot, load, 2_000, isSimulated);
  const texts = error ? [`Skep could not check whether this is safe. ${error}`] : value;
  return (
    <>
      {texts.map((text) => (
        <div key={text} class="warning" role="alert">
          {text}
        </div>
      ))}
      {override && value.length > 0 && (
        <label class="check">
          <input type="checkbox" name="override" />
          {override}
        </label>
      )}
    </>
  );
}
