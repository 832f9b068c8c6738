/** Stores the packs of the groups' files, by their SHA-256. Methods reject if the storage fails. */
export interface PackStore {
  /** A pack that exists counts as used from now on. */
  has(id: string): Promise<boolean>;
  /** Takes the file at `path`. Returns false if its SHA-256 is not `id`. */
  add(id: string, path: string): Promise<boolean>;
  read(id: string): Promise<ReadableStream<Uint8Array> | undefined>;
  /** Deletes the packs that are not `needed` and have not been used for a while. */
  prune(needed: ReadonlySet<string>): Promise<void>;
}
