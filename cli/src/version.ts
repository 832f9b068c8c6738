/** Printed by --version and recorded in the results of each run. */
export const version = '0.1.0';
