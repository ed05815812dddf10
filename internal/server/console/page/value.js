// Displays and edits a single key. Each part of the view is read separately, so a part that is too
// large, or that the user may not read, does not affect the others.

import { collections } from './collections.js';
import { confirmAction, notify } from './dialog.js';
import { $, h, patchChildren, setChildren, table } from './dom.js';
import { Editor, whyNotEditable } from './edit.js';
import { Elements, toggleGroup } from './elements.js';
import { bytes, duration, indentJSON } from './format.js';
import { consumerGroups } from './groups.js';
import { locationOf } from './location.js';
import { call, formatName, pairs, parseName, pipeline, readable, toBytes } from './redis.js';
import { post } from './server.js';
import { isText, sizeOf, typeLabel, typeNamed } from './types.js';

const note = (text) => h('p', { class: 'none' }, text);
const failureOf = (error) => h('p', { class: error.denied ? 'none' : 'bad' }, error.message);
const unlessError = (reply) => (reply instanceof Error ? undefined : reply);

// Makes node the only child of slot, or empties slot if node is false. It leaves a node that is
// already there in place, so that the node keeps the focus.
function place(slot, node) {
  if (slot.firstChild !== node) setChildren(slot, node);
}

// A Draft is a field that shows something that the node holds. Once the user has changed the field,
// it keeps both the typed text and the stored data on which the text was based.
class Draft {
  constructor(field) {
    this.field = field;
    this.text = '';
  }

  get changed() {
    return this.field.value !== this.text;
  }

  show(text, shown) {
    if (this.changed) return;
    this.field.value = text;
    this.text = this.field.value;
    this.shown = shown;
  }

  // Lets the next call to show overwrite the field.
  release() {
    this.text = this.field.value;
  }
}

// Value renders a key into its element root. It reports to these callbacks:
//
//   onLoad(metadata)  the key's { type, ttl, size }, or null if the key no longer exists
//   onRename(key)     the key's new name
//   onFilter(text)    the filter for its elements
export class Value {
  constructor({ database, key, filter }, callbacks) {
    Object.assign(this, { database, key, filter, name: formatName(key) }, callbacks);
    this.editor = new Editor(database);
    this.loads = 0;
    this.text = new Draft(h('textarea', { spellcheck: 'false' }));
    // A number field would report text that it cannot parse as empty, which means "no TTL".
    this.ttl = new Draft(
      h('input', {
        inputmode: 'numeric',
        placeholder: 'never',
        'aria-label': 'Seconds until expiration',
      }),
    );
    this.ttlLabel = h('label', {}, 'Expires in ', this.ttl.field, ' s');
    this.problem = h('p', { class: 'bad problem', role: 'alert' });
    this.slots = {
      head: h('div'),
      location: h('div'),
      body: h('div'),
      text: h('div'),
      foot: h('div'),
      ttl: h('span'),
      buttons: h('span', { class: 'buttons' }),
    };
    const { head, location, body, text, foot, ttl, buttons } = this.slots;
    const onsubmit = (e) => this.submit(e, (apply) => this.save(apply));
    const form = h('form', { class: 'tools', onsubmit }, ttl, buttons);
    this.root = h(
      'div',
      {},
      h('h2', {}, this.name),
      head,
      location,
      body,
      text,
      foot,
      this.problem,
      form,
    );
  }

  // Reads the key and redraws it. Anything that the user has typed stays.
  async load() {
    const id = ++this.loads;
    // The location is also shown if the value cannot be read, because it may explain why.
    setChildren(this.slots.location, locationOf(this.key));
    const view = await this.read().catch((error) => ({ head: failureOf(error) }));
    if (id !== this.loads) return;
    if (view.metadata !== undefined) this.onLoad(view.metadata);
    this.view = view;
    this.draw();
  }

  // Discards what the user has typed, and shows the key as it is now.
  reload() {
    this.text.release();
    this.ttl.release();
    this.editor = new Editor(this.database);
    this.problem.textContent = '';
    this.load();
  }

  // Returns everything that draw needs.
  async read() {
    const { database, key } = this;
    const [typeReply, ...replies] = await pipeline(database, [
      ['TYPE', key],
      ['PTTL', key],
      ['PEXPIRETIME', key],
      ['MEMORY', 'USAGE', key],
    ]);
    if (typeReply === 'none') return { metadata: null, head: note('This key does not exist.') };
    if (typeReply instanceof Error && !typeReply.denied) throw typeReply;
    const type = unlessError(typeReply) ?? '';
    const [ttl, expiry, memory] = replies.map(unlessError);
    const { Size } = typeNamed(type);
    const [size, obstacles] = await Promise.all([
      Size ? call(database, ...Size.split(' '), key).catch(() => -1) : -1,
      post('/console/editable', { database, key: btoa(key), type }),
    ]);
    const may = (action) => obstacles[action] === '';
    const facts = [
      typeLabel(type),
      sizeOf({ type, size }),
      memory && `about ${bytes(memory)} of memory`,
      ttl !== undefined && (ttl < 0 ? 'does not expire' : `expires in ${duration(ttl / 1000)}`),
    ];
    const content = type ? this.readContent(type, may) : Promise.reject(typeReply);
    return {
      ...(await content.catch((error) => ({ body: failureOf(error) }))),
      metadata: { type, ttl: ttl ?? -1, size },
      head: note(facts.filter(Boolean).join(' · ')),
      groups: type === 'stream' && (await consumerGroups(database, key).catch(failureOf)),
      type,
      ttl,
      expiry,
      obstacles,
      may,
    };
  }

  // Returns { stored } for a value that is one text, and { body } for any other.
  async readContent(type, may) {
    const { Summary, Text } = typeNamed(type);
    if (isText(type)) {
      const stored = await call(this.database, Text || 'GET', this.key);
      if (stored === null) throw new Error('The key has just been deleted.');
      return { stored };
    }
    if (collections[type]) {
      if (this.elements?.type !== type) this.elements = new Elements(this, type);
      return { body: await this.elements.render(may) };
    }
    if (!Summary) return {};
    const properties = pairs(await call(this.database, Summary, this.key));
    return {
      body: table(
        ['property', '#value'],
        properties.map((row) => row.map(readable)),
      ),
    };
  }

  draw() {
    const { slots } = this;
    const {
      head,
      body,
      groups,
      stored,
      type,
      ttl,
      expiry,
      obstacles,
      may = () => false,
    } = this.view;
    patchChildren(slots.head, head);
    if (stored === undefined) patchChildren(slots.body, body);
    else this.drawText();
    // A changed text stays visible even if the key is gone, so that the user can copy it.
    place(slots.text, (stored !== undefined || this.text.changed) && this.text.field);

    const mainAction = isText(type) ? 'set' : collections[type] && 'add';
    const obstacle = mainAction && !may('change') && !may('remove') && obstacles[mainAction];
    patchChildren(
      slots.foot,
      may('add') && this.elements.addForm(),
      groups,
      obstacle ? note(`Cannot edit: ${obstacle}`) : null,
    );

    const mayExpire = may('expire') && ttl !== undefined;
    this.ttl.show(ttl >= 0 ? String(Math.ceil(ttl / 1000)) : '', expiry);
    this.ttl.field.required = ttl >= 0 && !may('persist');
    place(slots.ttl, mayExpire && this.ttlLabel);
    const maySet = stored !== undefined && !this.text.field.readOnly;
    const button = (text, onclick, style) =>
      h('button', { type: 'button', class: style, onclick }, text);
    patchChildren(
      slots.buttons,
      (maySet || mayExpire) && h('button', { class: 'main' }, 'Save'),
      button('Reload', () => this.reload()),
      may('rename') && button('Rename', () => this.rename()),
      may('delete') && button('Delete', () => this.remove(), 'danger'),
    );
  }

  // Draws a string or a JSON document. A string that contains JSON is pretty-printed until the user
  // asks for the raw text, because saving it with other whitespace would change it.
  drawText() {
    const { stored, type, may } = this.view;
    const { field } = this.text;
    const isDocument = type !== 'string';
    const obstacle = whyNotEditable(stored);
    const text = readable(stored);
    this.text.show((isDocument && indentJSON(text)) || text, stored);
    field.readOnly = !may('set') || Boolean(obstacle);
    field.ariaLabel = isDocument ? 'Document' : 'Value';

    const json = isDocument ? null : indentJSON(field.value);
    field.hidden = json !== null && !this.showsRaw;
    const onSelect = (i) => {
      this.showsRaw = i === 1;
      this.drawText();
    };
    patchChildren(
      this.slots.body,
      obstacle && note(obstacle),
      json !== null &&
        h('div', { class: 'tools' }, toggleGroup(['JSON', 'raw'], +!field.hidden, onSelect)),
      field.hidden && h('pre', { class: 'json', tabindex: 0 }, json),
    );
  }

  setFilter(text) {
    this.filter = text;
    this.onFilter(text);
  }

  // Handles the submission of a form by calling work(apply), where apply sends an edit of this key. It
  // ignores further submissions until the node has replied. After a failure, the view stays as it is.
  async submit(event, work) {
    event.preventDefault();
    if (this.submitting) return;
    this.submitting = true;
    const fields = this.root.querySelectorAll(':read-write');
    const setReadOnly = (value) => fields.forEach((field) => (field.readOnly = value));
    setReadOnly(true);
    this.problem.textContent = '';
    try {
      await work((edit) => this.editor.apply({ key: this.key, type: this.view.type, ...edit }));
      // Reading the key again can take seconds during a failover, and must not block the next edit.
      this.load();
    } catch (error) {
      this.problem.textContent = error.message;
      if (!this.root.checkVisibility()) notify(`${this.name}: ${error.message}`, true);
    }
    setReadOnly(false);
    this.submitting = false;
  }

  // Returns a function with which a dialog sends an edit of this key, and which then redraws the key.
  dialogEditor() {
    const editor = new Editor(this.database);
    const { type } = this.view;
    this.problem.textContent = '';
    return (edit) => editor.apply({ key: this.key, type, ...edit }).finally(() => this.load());
  }

  // Saves the text and the TTL together, whichever of them have changed.
  async save(apply) {
    const { text, ttl } = this;
    if (!text.changed && !ttl.changed) {
      // The second click of a double click must not replace the result of the first.
      if ($('told').hidden) notify('There are no unsaved changes.');
      return;
    }
    await apply({
      action: text.changed ? 'set' : 'expire',
      ...(text.changed && { value: toBytes(text.field.value), shown: text.shown }),
      ...(ttl.changed && { ttl: ttl.field.value.trim(), shownExpiry: ttl.shown }),
    });
    text.release();
    ttl.release();
    notify(`Saved ${this.name}.`);
  }

  rename() {
    const field = h('input', { value: this.name, required: true, 'aria-label': 'New name' });
    const apply = this.dialogEditor();
    const text = h('span', { class: 'fields' }, field);
    confirmAction({ question: `Rename ${this.name}`, text, button: 'Rename' }, async () => {
      const newKey = parseName(field.value);
      await apply({ action: 'rename', newKey });
      notify(`Renamed ${this.name} to ${formatName(newKey)}.`);
      this.onRename(newKey);
    });
    field.select();
  }

  remove() {
    const apply = this.dialogEditor();
    const shown = this.view.stored === undefined ? undefined : this.text.shown;
    const text = 'The key and its value will be deleted from all nodes.';
    confirmAction(
      { question: `Delete ${this.name}?`, text, button: 'Delete', danger: true },
      async () => {
        await apply({ action: 'delete', shown });
        notify(`Deleted ${this.name}.`);
      },
    );
  }
}
