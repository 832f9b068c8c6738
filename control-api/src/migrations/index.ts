export type { AdoptDisks } from './format-1/old-disks.ts';
export { migrateStore } from './migrate-store.ts';
