/** The two tokens that a control API begins with. */
export type BuiltInName = 'admin' | 'viewer';

/** The place where the owner of an installation finds the tokens `admin` and `viewer`. */
export interface TokenSecrets {
  /** The time between two reads. */
  readonly refreshMs: number;
  /** Tells the owner how to give the admin's secret a new value, as in "delete the file X". */
  readonly remedy: string;
  read(): Promise<Partial<Record<BuiltInName, string>>>;
  /** By name. A token that has no such function lives only in the store after its rotation. */
  readonly write: Partial<Record<BuiltInName, (token: string) => Promise<void>>>;
}
