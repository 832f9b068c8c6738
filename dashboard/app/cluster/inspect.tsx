/** The dialogs that show reputations, self-tests and the space-time diagram. */
import type { SelfTestRun } from '@skep/contract';
import { formatBytes, formatDuration } from '../model/format.ts';
import { Dialog, Problem, randomId, show, type Values } from '../shell/dialog.tsx';
import { usePoll } from '../shell/hooks.ts';
import { api, isSimulated } from '../shell/session.ts';
import { Sign } from '../shell/sign.tsx';
import { Table } from '../shell/table.tsx';

export const showReputation = (cluster: string, slot: string) =>
  show(<Reputation cluster={cluster} slot={slot} />);

function Reputation(params: { cluster: string; slot: string }) {
  const { value, error } = usePoll('', () => api.getReputation({ params }), 5_000, isSimulated);
  return (
    <Dialog title={`Peers that ${params.slot} trusts`} isWide>
      <p>
        {value
          ? `These are the newest figures, by the policy “${value.policy}”. Credit helps a peer to get upload.`
          : 'Asking the node…'}
      </p>
      <Table heads={['Peer', 'Credit', 'From its bytes', 'From reports', 'Sent to it']}>
        {value?.peers.map(({ address, slot = address, priority, direct, reported, sentBytes }) => (
          <tr key={address}>
            {[slot, ...[priority, direct, reported, sentBytes].map(formatBytes)].map((text, column) => (
              <td key={column}>{text}</td>
            ))}
          </tr>
        ))}
      </Table>
      {value?.bans.map(({ address, slot = address, reason, endsInMs }) => (
        <p key={address}>
          {slot} is banned for another {formatDuration(endsInMs)}. {reason}
        </p>
      ))}
      <Problem text={error} />
    </Dialog>
  );
}

export const showDiagram = (cluster: string) => show(<Diagram cluster={cluster} />);

function Diagram(params: { cluster: string }) {
  const load = async () => (await api.drawEvents({ params, query: { limit: 300 } })).text();
  const { value, error } = usePoll('', load, 2_000, () => true);
  // An SVG in an image cannot run scripts.
  return (
    <Dialog title="Space-time diagram" isWide>
      <div class="diagram" tabIndex={0}>
        {value && (
          <img
            alt="The newest events, with arrows from causes to effects"
            src={`data:image/svg+xml,${encodeURIComponent(value)}`}
          />
        )}
      </div>
      <Problem text={error} />
    </Dialog>
  );
}

export function askTests(cluster: string, hasSelfTests: boolean): void {
  async function start({ file }: Values) {
    const script = file('script');
    const run = await (script.name === ''
      ? api.runTests({ params: { cluster } })
      : api.runScript({
          params: { cluster, test: randomId() },
          body: { file: script.name, source: await script.text() },
        }));
    show(<Tests cluster={cluster} run={run} />);
  }
  show(
    <Dialog title="Test the nodes" confirm="Run the tests" onConfirm={start}>
      <p>
        {hasSelfTests
          ? 'Each node checks its ring, DHT, transfers, disk and clock. If you choose a script, each node runs that instead.'
          : 'Each node runs the script beside its program.'}
      </p>
      <label class="field">
        Script{hasSelfTests && ' (optional)'}
        <input type="file" name="script" accept=".sh,.py,.ts" required={!hasSelfTests} />
      </label>
    </Dialog>,
  );
}

function Tests({ cluster, run }: { cluster: string; run: SelfTestRun }) {
  const load = () => api.getTests({ params: { cluster, test: run.id } });
  const { value = run, error } = usePoll('', load, 500, ({ state }) => state === 'done');
  const passed = value.results.filter(({ outcome }) => outcome === 'passed').length;
  return (
    <Dialog title="Test results" isWide>
      <p role="status">
        {passed} of {value.nodes} nodes passed{value.state === 'running' && ' so far'}.
      </p>
      <ul class="outcomes" tabIndex={0}>
        {value.results.map(({ slot, outcome, checks }) => (
          <li key={slot}>
            <Sign name={outcome === 'passed' ? 'done' : outcome === 'failed' ? 'dead' : 'doubt'} />
            <span>
              {slot}: {outcome}
              {checks
                .filter(
                  (check) => check.output || check.outcome === 'failed' || check.outcome === 'inconclusive',
                )
                .map(({ name, detail, output }) => (
                  <small key={name}>{[`${name}: ${detail}`, output].filter(Boolean).join('\n')}</small>
                ))}
            </span>
          </li>
        ))}
      </ul>
      <Problem text={error} />
    </Dialog>
  );
}
