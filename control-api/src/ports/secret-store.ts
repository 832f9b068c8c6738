/** The place in which a runner finds the secrets of programs. The control API only reads it, and saves no value. */
export interface SecretStore {
  /**
   * `directory` is that of the cluster's spec. Rejects if the secret is missing, unreadable or one of Skep's own. The message then
   * consists of sentences that name the secret, and never has its value.
   */
  read(source: string, directory: string | undefined): Promise<Uint8Array>;
  /** Returns the same text for all sources that mean one secret. A store has this if no two clusters may use one node's secret. */
  identify?(source: string): string;
}

export const ownSecretError = (source: string): Error =>
  new Error(`${source} belongs to Skep itself, so no program may have it. Name a secret of your own.`);
