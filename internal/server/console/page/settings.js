// The Cluster page's section for the cluster settings and users, which only administrators may see.

import { confirmChange, notify } from './dialog.js';
import { h, patchChildren, table } from './dom.js';
import { post } from './server.js';
import { state } from './state.js';

const settings = h('div', { class: 'settings' });
const users = h('div', { class: 'users' });
const file = h('input', {
  type: 'file',
  accept: '.acl',
  hidden: true,
  'aria-label': 'Users file',
  onchange: replaceUsers,
});
const buttons = h(
  'p',
  { class: 'buttons', hidden: true },
  h('button', { onclick: () => file.click() }, 'Replace users…'),
  file,
  h('button', { onclick: () => confirmChange({ op: 'token' }) }, 'Show the cluster secret'),
);
const details = h(
  'details',
  { ontoggle: load },
  h('summary', {}, h('h2', {}, 'Cluster settings and users')),
  settings,
  users,
  buttons,
);

export const settingsSection = h('section', { class: 'card' }, details);

// Shows or hides the section and its controls. A standalone node does not have it.
export function showSettings(isCluster) {
  const { administrator, read, admin } = state.live.rights;
  settingsSection.hidden = !isCluster || !administrator || !read;
  if (buttons.hidden === !admin) return;
  buttons.hidden = !admin;
  load();
}

function load() {
  if (!details.open) return;
  fill(settings, 'settings', (reply) =>
    table(
      ['setting', 'value', 'default', ''],
      reply.settings.map((item) => [item.key, settingForm(item), item.default, item.describe]),
      { keys: reply.settings.map((item) => item.key) },
    ),
  );
  fill(users, 'users', (reply) =>
    table(
      ['user', 'login', 'rules'],
      reply.users.map((item) => [item.name, item.login, item.rules]),
    ),
  );
}

// Fills an element with the reply to an admin request. After an error, it keeps what it has shown,
// because the user may be typing there.
async function fill(element, op, describe) {
  try {
    patchChildren(element, describe(await post('/console/admin', { op })));
  } catch (error) {
    notify(`Cannot load the ${op}: ${error.message}`, true);
  }
}

function settingForm({ key, value }) {
  const { admin } = state.live.rights;
  const input = h('input', { value, 'aria-label': key, readonly: !admin });
  const onsubmit = (e) => {
    e.preventDefault();
    if (admin) confirmChange({ op: 'settings', key, value: input.value }, load);
  };
  // The key replaces this form, but not the others, when the setting has changed.
  const attributes = { class: 'inline', key: `${admin} ${value}`, onsubmit };
  return h('form', attributes, input, admin && h('button', {}, 'Set'));
}

async function replaceUsers() {
  const [chosen] = file.files;
  if (!chosen) return;
  const text = await chosen.text();
  file.value = ''; // so that choosing the same file again is a change
  // A request without a document would only list the users.
  if (text) confirmChange({ op: 'users', document: text }, load);
  else notify(`${chosen.name} is empty, so the users were not replaced.`, true);
}
