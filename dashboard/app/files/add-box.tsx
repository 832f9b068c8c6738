/** The box that adds a torrent: by magnet link, by path, or by a dropped or chosen file. */
import type { PathListing, TorrentSource } from '@skep/contract';
import { MAX_UPLOAD_PART_BYTES } from '@skep/contract/api/upload-parts';
import { useEffect, useRef, useState } from 'preact/hooks';
import { countOf, formatBytes, formatShare } from '../model/format.ts';
import { Action, Dialog, openDialog, Problem, randomId, show } from '../shell/dialog.tsx';
import { api, messageOf } from '../shell/session.ts';

/** Marks the data of a drag that starts in the page. */
const OWN_DRAG = 'application/x-skep-page';

interface AddBoxProps {
  readonly add: (source: TorrentSource) => Promise<unknown>;
  /** A sentence that says who gets the shared files. */
  readonly audience: string;
}

export function AddBox({ add, audience }: AddBoxProps) {
  const [status, setStatus] = useState('');
  const [problems, setProblems] = useState<readonly string[]>([]);
  const input = useRef<HTMLInputElement>(null);
  const chooser = useRef<HTMLInputElement>(null);

  /** Adds one thing. A failure joins the list of problems, where later successes leave it. */
  async function run(work: () => Promise<unknown>, prefix = '') {
    await work().catch((failure) => setProblems((earlier) => [...earlier, prefix + messageOf(failure)]));
    setStatus('');
  }

  /** A browser lists a dropped folder among the files. `folders` has the names of those. */
  async function addFiles(files: readonly File[], folders: readonly string[] = []) {
    setProblems([]);
    for (const file of files)
      await run(async () => {
        if (folders.includes(file.name))
          throw new Error('The page cannot upload a folder. Type its path instead.');
        await add(await sourceOfFile(file, setStatus));
      }, `${file.name} was not added. `);
  }

  function addText(text: string) {
    setProblems([]);
    void run(async () => {
      const source = sourceOfText(text);
      async function addSource() {
        setStatus(source.kind === 'path' ? 'Reading the files…' : 'Adding…');
        await add(source);
        if (input.current?.value.trim() === text) input.current.value = '';
      }
      if (source.kind !== 'path') return addSource();
      setStatus('Listing the files…');
      const listing = await api.listPath({ body: { path: source.path }, timeoutMs: Infinity });
      // The path of a .torrent file shares none of the user's files.
      if (listing.fileCount === 0) return addSource();
      show(
        <ShareDialog
          path={text}
          listing={listing}
          audience={audience}
          onConfirm={() => void run(addSource)}
        />,
      );
    });
  }

  function submit(event: SubmitEvent) {
    event.preventDefault();
    addText(input.current!.value.trim());
  }

  // The whole page takes a drop. Otherwise a near miss would make the browser open the file.
  useEffect(() => {
    const mark = (event: DragEvent) => event.dataTransfer!.setData(OWN_DRAG, 'true');
    const isWanted = (event: DragEvent) =>
      !openDialog.peek() && !event.dataTransfer!.types.includes(OWN_DRAG);
    function allow(event: DragEvent) {
      event.preventDefault();
      if (!isWanted(event)) event.dataTransfer!.dropEffect = 'none';
    }
    function drop(event: DragEvent) {
      event.preventDefault();
      if (!isWanted(event)) return;
      const { files, items } = event.dataTransfer!;
      const entries = [...items].map((item) => item.webkitGetAsEntry());
      const folders = entries.flatMap((entry) => (entry?.isDirectory ? [entry.name] : []));
      if (files.length > 0) void addFiles([...files], folders);
      else addText(event.dataTransfer!.getData('text').trim());
    }
    addEventListener('dragstart', mark);
    addEventListener('dragover', allow);
    addEventListener('drop', drop);
    return () => {
      removeEventListener('dragstart', mark);
      removeEventListener('dragover', allow);
      removeEventListener('drop', drop);
    };
  });

  return (
    <>
      <form class="add" onSubmit={submit}>
        <input
          ref={input}
          aria-label="Magnet link or path"
          placeholder="Paste a magnet link or a path, or drop a file or a .torrent here"
        />
        <button type="submit" class="btn strong">
          Add
        </button>
        <Action onClick={() => chooser.current!.click()}>Choose a file…</Action>
        <input
          ref={chooser}
          type="file"
          multiple
          hidden
          onChange={({ currentTarget }) => {
            void addFiles([...currentTarget.files!]);
            currentTarget.value = '';
          }}
        />
      </form>
      <p class="hint" role="status">
        {status}
      </p>
      <Problem text={problems.join('\n')} />
    </>
  );
}

interface ShareProps {
  readonly path: string;
  readonly listing: PathListing;
  readonly audience: string;
  readonly onConfirm: () => void;
}

function ShareDialog({ path, listing: { files, fileCount, lengthBytes }, audience, onConfirm }: ShareProps) {
  return (
    <Dialog
      title={`Share ${countOf(fileCount, 'file')}?`}
      confirm="Share"
      onConfirm={async () => onConfirm()}
      isHarmful
    >
      <p>
        {path} has {formatBytes(lengthBytes)}. {audience}
      </p>
      <ul class="links" tabIndex={0}>
        {files.map((file) => (
          <li key={file.path}>
            <span>{file.path}</span>
            <small>{formatBytes(file.lengthBytes)}</small>
          </li>
        ))}
      </ul>
      {fileCount > files.length && (
        <p>The list leaves out {countOf(fileCount - files.length, 'more file')}.</p>
      )}
    </Dialog>
  );
}

function sourceOfText(text: string): TorrentSource {
  if (/^magnet:/i.test(text)) return { kind: 'magnet', magnet: text };
  if (/^[0-9a-f]{40}$/i.test(text)) return { kind: 'magnet', magnet: `magnet:?xt=urn:btih:${text}` };
  if (/^~?\//.test(text)) return { kind: 'path', path: text };
  throw new Error(
    'Enter a magnet link, or a path that starts with / or ~/. For a web address, download the .torrent file first.',
  );
}

/** A .torrent file describes a download. Any other file is uploaded, so that it can be shared. */
async function sourceOfFile(file: File, report: (status: string) => void): Promise<TorrentSource> {
  if (/\.torrent$/i.test(file.name)) return { kind: 'metainfo', metainfo: await base64Of(file) };
  if (file.size === 0) throw new Error('It is empty, so there is nothing to share.');
  const upload = randomId();
  for (let offset = 0; offset < file.size; offset += MAX_UPLOAD_PART_BYTES) {
    report(`Uploading ${file.name}: ${formatShare(offset / file.size)}`);
    const data = await base64Of(file.slice(offset, offset + MAX_UPLOAD_PART_BYTES));
    await api.uploadPart({ params: { upload }, body: { name: file.name, offset, data }, timeoutMs: 300_000 });
  }
  report(`Hashing ${file.name}…`);
  return { kind: 'upload', upload };
}

function base64Of(blob: Blob): Promise<string> {
  return new Promise((resolve, reject) => {
    const reader = new FileReader();
    reader.onload = () => resolve(String(reader.result).replace(/^.*?base64,/, ''));
    reader.onerror = () => reject(new Error('The browser could not read the file.'));
    reader.readAsDataURL(blob);
  });
}
