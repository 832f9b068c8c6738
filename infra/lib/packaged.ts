/** Whether this code runs from an installed package, which tools/pack.ts has compiled. Otherwise it runs in the repository. */
export const isPackaged = !import.meta.filename.endsWith('.ts');
