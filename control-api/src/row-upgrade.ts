/** Converts rows that an earlier version stored, so that running clusters survive an upgrade. */
import { parseMachineId } from '@skep/contract';
import { type Actor, machineActor } from './decisions/actor.ts';
import type { TableName } from './decisions/rows.ts';

/** Fields that used to hold an actor as text. */
const actorFields: Partial<Record<TableName, string>> = { lease: 'holder', redeployments: 'askedBy' };

export function upgradeRow(table: TableName, row: unknown): unknown {
  const field = actorFields[table];
  if (field === undefined) return row;
  const { [field]: text, ...rest } = row as Record<string, unknown>;
  if (typeof text !== 'string') return row;
  return text === '' ? rest : { ...rest, [field]: parseActor(text) };
}

function parseActor(text: string): Actor {
  if (text === 'watchdog' || text === 'operator') return { kind: text };
  const machine = parseMachineId(text);
  return machine === undefined ? { kind: 'fault', id: text.slice('fault '.length) } : machineActor(machine);
}
