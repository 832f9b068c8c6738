import { expect, it } from 'vitest';
import { parseCounters } from './instance-counters.ts';

it('reads the steal time and the allowances that were exceeded', () => {
  const procStat = 'cpu  100 0 50 800 10 0 5 35 20 0\ncpu0 1 2 3 4 5 6 7 8 9 10\n';
  const ethtool = `NIC statistics:
     tx_timeout: 3
     bw_in_allowance_exceeded: 12
     pps_allowance_exceeded: 0
     conntrack_allowance_available: 136812
`;
  expect(parseCounters('t4g.small\n', procStat, ethtool)).toEqual({
    type: 't4g.small',
    cpuMs: 10_000,
    stealMs: 350,
    exceeded: { bw_in: 12, pps: 0 },
  });
});
