/** The box that adds a torrent: by magnet link, by path, or by a dropped or chosen file. */
import type { TorrentSource } from '@skep/contract';
import { MAX_UPLOAD_PART_BYTES } from '@skep/contract/api/upload-parts';
import { useEffect, useRef, useState } from 'preact/hooks';
import { formatShare } from '../model/format.ts';
import { Action, Problem, randomId } from '../shell/dialog.tsx';
import { api, messageOf } from '../shell/session.ts';

export function AddBox({ add }: { add: (source: TorrentSource) => Promise<unknown> }) {
  const [{ status, error }, setState] = useState<{ status?: string; error?: string }>({});
  const input = useRef<HTMLInputElement>(null);
  const chooser = useRef<HTMLInputElement>(null);
  const report = (text: string) => setState({ status: text });

  async function run(work: () => Promise<void>) {
    try {
      await work();
      setState({});
    } catch (failure) {
      setState({ error: messageOf(failure) });
    }
  }

  const addFiles = (files: readonly File[]) =>
    run(async () => {
      for (const file of files) await add(await sourceOfFile(file, report));
    });

  function submit(event: SubmitEvent) {
    event.preventDefault();
    const text = input.current!.value.trim();
    void run(async () => {
      const source = sourceOfText(text);
      report(source.kind === 'path' ? 'Reading the files…' : 'Adding…');
      await add(source);
      if (input.current?.value.trim() === text) input.current.value = '';
    });
  }

  // The whole page takes a drop. Otherwise a near miss would make the browser open the file.
  useEffect(() => {
    const allow = (event: DragEvent) => event.preventDefault();
    function drop(event: DragEvent) {
      event.preventDefault();
      const { files, items } = event.dataTransfer!;
      const text = event.dataTransfer!.getData('text').trim();
      if ([...items].some((item) => item.webkitGetAsEntry()?.isDirectory))
        setState({ error: 'The page cannot upload a folder. Type its path instead.' });
      else if (files.length > 0) void addFiles([...files]);
      else void run(async () => void (await add(sourceOfText(text))));
    }
    addEventListener('dragover', allow);
    addEventListener('drop', drop);
    return () => {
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
      <Problem text={error} />
    </>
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
  if (file.size === 0) throw new Error(`${file.name} is empty, so there is nothing to share.`);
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
