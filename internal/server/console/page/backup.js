// Downloads a backup, and reports its progress and result. The browser saves the archive, so the page
// asks the node what became of it.

import { confirmAction, notify } from './dialog.js';
import { h } from './dom.js';
import { bytes } from './format.js';
import { get, poll, post } from './server.js';
import { state } from './state.js';

// The latest download, as the node describes it. unknown is set while the node does not respond.
let download;

const isRunning = () => ['waiting', 'sending'].includes(download?.state);

const restoreCommands = (file) =>
  h(
    'pre',
    { class: 'restore' },
    `mkdir backup && tar -xf ${file} -C backup &&\n`,
    'vega-client --addr HOST:PORT restore backup --into-other-cluster',
  );

export const backupButton = () =>
  state.live.rights.backup && h('button', { disabled: isRunning(), onclick: ask }, 'Back up');

function ask() {
  const text = [
    'Your browser will download a tar archive of all partitions while clients are still being ' +
      'served. To restore it to a server that has no data, run:',
    restoreCommands('FILE'),
    'If the server has data, add --overwrite.',
  ];
  confirmAction({ question: 'Back up all partitions?', button: 'Download', text }, async () => {
    download = await post('/console/downloads', {});
    h('a', { href: `/console/downloads/${download.id}/file`, download: download.file }).click();
    sessionStorage.setItem('download', download.id);
    follow(download.id);
  });
}

// Resumes following a download after the page has been reloaded.
export function resumeBackup() {
  const id = sessionStorage.getItem('download');
  if (id) follow(id);
}

function follow(id) {
  const stop = poll(1000, async () => {
    try {
      download = await get(`/console/downloads/${id}`);
    } catch (error) {
      download =
        error.code === 404
          ? { state: 'failed', error: error.message }
          : { state: 'sending', unknown: error.message };
    }
    if (isRunning()) return;
    stop();
    sessionStorage.removeItem('download');
    notify(describe(), download.state === 'failed');
  });
}

function describe() {
  if (download.unknown) return `The state of the backup is unknown: ${download.unknown}.`;
  if (download.state === 'failed') return `The backup failed: ${download.error}.`;
  const size = bytes(download.bytes);
  return isRunning()
    ? `Backing up… ${size} sent. You can cancel this in your browser's list of downloads.`
    : `The complete backup (${size}) was sent to your browser as ${download.file}.`;
}

// Returns a card that describes the latest download, if there is one.
export function backupStatus() {
  if (!download) return null;
  const isBad = download.state === 'failed' || download.unknown;
  return h(
    'section',
    { class: 'card backup' },
    h('p', { class: isBad && 'bad' }, describe()),
    download.state === 'sent' && restoreCommands(download.file),
  );
}
