// The dialog that creates a key, together with its value or its first element.

import { collections } from './collections.js';
import { confirmAction, notify } from './dialog.js';
import { h, setChildren } from './dom.js';
import { Editor } from './edit.js';
import { formatName, parseName, toBytes } from './redis.js';
import { state } from './state.js';
import { isText, typeLabel } from './types.js';

// Opens the dialog, and calls onCreated with the new key.
export function createKey(database, onCreated) {
  const labeled = (label, field) => h('label', {}, label, field);
  const name = h('input', {
    name: 'name',
    required: true,
    autocomplete: 'off',
    spellcheck: 'false',
  });
  const ttl = h('input', { name: 'ttl', inputmode: 'numeric', placeholder: 'never' });
  // Both parts keep their text when the type changes.
  const parts = {
    element: h('input', { name: 'element', spellcheck: 'false' }),
    value: h('textarea', { name: 'value', spellcheck: 'false' }),
  };
  const partsOf = (type) => Object.entries(collections[type]?.inputs ?? { value: 'value' });
  const partFields = h('span', { class: 'fields' });
  const drawParts = () =>
    setChildren(
      partFields,
      partsOf(type.value).map(([part, label]) => labeled(label, parts[part])),
    );
  const type = h(
    'select',
    { name: 'type', onchange: drawParts },
    state.live.types
      .filter((t) => isText(t.name) || collections[t.name])
      .map((t) => h('option', { value: t.name, selected: t.name === 'string' }, typeLabel(t.name))),
  );
  drawParts();

  const editor = new Editor(database);
  const text = h(
    'span',
    { class: 'fields' },
    labeled('name', name),
    labeled('type', type),
    partFields,
    labeled('expires in (seconds)', ttl),
  );
  confirmAction(
    { question: `New key in database ${database}`, text, button: 'Create' },
    async () => {
      const key = parseName(name.value);
      const edit = { action: 'create', key, type: type.value, ttl: ttl.value.trim() || undefined };
      for (const [part] of partsOf(type.value)) edit[part] = toBytes(parts[part].value);
      await editor.apply(edit);
      notify(`Created ${formatName(key)}.`);
      onCreated(key);
    },
  );
  name.focus();
}
