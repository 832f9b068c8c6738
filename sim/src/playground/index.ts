export * from './changes.ts';
export * from './playground.ts';
