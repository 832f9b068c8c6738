/** Keeps uploaded files for a control API whose disk can be lost. The methods reject if the storage fails. */
export interface UploadArchive {
  save(infoHash: string, path: string): Promise<void>;
  /** Writes the file to `path`. Does nothing if the archive lacks it. */
  restore(infoHash: string, path: string): Promise<void>;
  remove(infoHash: string): Promise<void>;
}
