// One key: its value or a page of its elements, and the means to change them.
import { collections } from './collections.js';
import { ask, tell } from './dialog.js';
import { h, put, table } from './dom.js';
import { bytes, count, indented, span } from './format.js';
import { call, decode, pairs, patternOf, pipeline, raw, readable, record } from './redis.js';
import { state } from './state.js';

const textBytes = 256 << 10, pageSize = 100, groupsMost = 20;
const replaceDocument = "return redis.call('JSON.GET', KEYS[1]) == ARGV[1] and redis.call('JSON.SET', KEYS[1], '$', ARGV[2])";
const typeNamed = name => state.live.types.find(t => t.name === name) ?? {};
const mayWrite = () => state.live.rights.write;
const telling = work => async e => { e?.preventDefault(); try { await work(); } catch (error) { tell(error.message, true); } };

export function sizeOf(k) {
  const { Unit, Units } = typeNamed(k.type);
  return k.size < 0 ? '–' : Unit ? `${count(k.size)} ${k.size === 1 ? Unit : Units}` : bytes(k.size);
}

// Value shows a key in root. changed is called with its type, ttl and size after each reading, or with null if it is gone.
export class Value {
  constructor(root, database, key, changed) {
    Object.assign(this, { root, database, key, changed, name: readable(key), places: [undefined], filter: '' });
    this.run = (...args) => call(database, ...args);
  }

  async load() {
    try {
      const [type, ttl, memory] = await pipeline(this.database, [['TYPE', this.key], ['PTTL', this.key], ['MEMORY', 'USAGE', this.key]]);
      if (type === 'none') {
        this.changed(null);
        put(this.root, h('p', { class: 'none' }, `${this.name} does not exist any more.`));
        return;
      }
      const { Size, Summary, Text } = typeNamed(type), k = { type, ttl, size: Size ? await this.run(...Size.split(' '), this.key) : -1 };
      this.changed(k);
      this.saveText = null;
      const body = type === 'string' ? await this.text(k) : Text ? await this.document(k, Text) : collections[type] ? await this.elements(collections[type])
        : Summary && table(['property', '#value'], pairs(await this.run(Summary, this.key)).map(row => row.map(readable)));
      put(this.root, h('h2', {}, this.name),
        h('p', { class: 'none' }, `${type} · ${sizeOf(k)} · about ${bytes(memory ?? 0)} of memory · ${ttl < 0 ? 'does not expire' : `expires in ${span(ttl / 1000)}`}`),
        body, type === 'stream' && await this.groups(), mayWrite() ? this.buttons(ttl)
          : h('p', { class: 'none' }, 'Editing needs a user who may write, and a server that was started with ', h('code', {}, '--console write'), '.'));
    } catch (error) {
      put(this.root, h('h2', {}, this.name), h('p', { class: 'bad' }, error.message));
    }
  }

  async text(k) {
    if (k.size > textBytes) return h('p', {}, 'This value is too large for the console: use ', h('code', {}, 'vega-client get'), '.');
    const old = await this.run('GET', this.key) ?? '', text = decode(old), json = indented(text ?? '');
    const area = h('textarea', { readonly: !mayWrite() || text === null, spellcheck: 'false', 'aria-label': 'Value', hidden: json !== null });
    area.value = readable(old);
    this.saveText = async () => {
      if (area.readOnly || area.value === text) return;
      if (await this.run('SET', this.key, raw(area.value), 'IFEQ', old, 'KEEPTTL') === null) throw new Error(`${this.name} has changed since you opened it. Open it again.`);
    };
    if (json === null) return [text === null && h('p', { class: 'none' }, 'It is not plain text, so it is quoted.'), area];
    const formatted = h('pre', { class: 'json', tabindex: 0 }, json);
    return [h('div', { class: 'tools' }, choice(['JSON', 'as stored'], 0, i => {
      formatted.textContent = indented(area.value) ?? area.value;
      formatted.hidden = i === 1;
      area.hidden = i === 0;
    })), formatted, area];
  }

  // document shows a JSON document, which the command get returns.
  async document(k, get) {
    if (k.size > textBytes) return h('p', {}, 'This document is too large for this page: read a part with ', h('code', {}, `${get} key path`), '.');
    const old = await this.run(get, this.key) ?? '', text = decode(old) ?? readable(old);
    const area = h('textarea', { readonly: !mayWrite(), spellcheck: 'false', 'aria-label': 'Document' });
    const shownText = area.value = indented(text) ?? text;
    this.saveText = async () => {
      if (area.readOnly || area.value === shownText) return;
      if (await this.run('EVAL', replaceDocument, 1, this.key, old, raw(area.value)) === null) throw new Error(`${this.name} has changed since you opened it. Open it again.`);
    };
    return area;
  }

  // read returns the present page. If the elements are large, the page has fewer of them.
  async read(kind) {
    for (let size = pageSize; ; size /= 10) {
      try {
        return await kind.read(this.run, this.key, { at: this.places.at(-1), reverse: this.reverse, size, filter: raw(patternOf(this.filter)) });
      } catch (error) {
        if (!error.large || size === 1) throw error;
      }
    }
  }

  async elements(kind) {
    this.reverse ??= kind.reverse ?? false;
    const { rows, next, columns = kind.columns } = await this.read(kind);
    const go = places => { this.places = places; this.load(); };
    const filter = h('input', { type: 'search', value: this.filter, placeholder: `Pattern of the ${kind.columns[0]}`, 'aria-label': `Pattern of the ${kind.columns[0]}` });
    const cell = v => Array.isArray(v) ? pairs(v).map(([field, value]) => h('div', {}, `${readable(field)}: `, shown(value))) : shown(v);
    const actions = row => h('span', { class: 'buttons' },
      kind.edit && decode(row[kind.edited]) !== null && h('button', { onclick: () => this.edit(kind, row) }, 'Edit'),
      h('button', { onclick: () => this.remove(kind, row) }, 'Remove'));
    return [
      h('div', { class: 'tools' },
        kind.orders && choice(kind.orders, +this.reverse, i => { this.reverse = i === 1; go([undefined]); }),
        kind.filters && h('form', { onsubmit: e => { e.preventDefault(); this.filter = filter.value; go([undefined]); } }, filter),
        h('span', { class: 'buttons pages' },
          h('button', { disabled: this.places.length === 1, onclick: () => go(this.places.slice(0, -1)) }, 'Previous'), `page ${this.places.length}`,
          h('button', { disabled: next === undefined, onclick: () => go([...this.places, next]) }, 'Next'))),
      h('div', { class: 'elements' }, table([...columns, ...mayWrite() ? [''] : []], rows.map(row => [...row.map(cell), ...mayWrite() ? [actions(row)] : []]),
        { empty: next === undefined ? 'No element here.' : 'No match in this part: try the next page.' })),
      mayWrite() && this.adder(kind),
    ];
  }

  adder(kind) {
    const inputs = kind.fields.map(name => h('input', { placeholder: name, 'aria-label': `New ${name}` }));
    return h('form', { class: 'tools add', onsubmit: telling(async () => {
      if (await this.run(...kind.add(this.key, ...inputs.map(i => raw(i.value)))) === 0) throw new Error(`This ${kind.fields[0]} exists already.`);
      tell('The element is added.');
      await this.load();
    }) }, inputs, h('button', {}, 'Add'));
  }

  edit(kind, row) {
    const field = h('textarea', { spellcheck: 'false', 'aria-label': 'New value' });
    field.value = decode(row[kind.edited]);
    ask({ question: `Change ${readable(row[0]).slice(0, 80)} in ${this.name}`, text: field, button: 'Save' }, async () => {
      await this.run(...kind.edit(this.key, row, raw(field.value)));
      await this.load();
    });
    field.focus();
  }

  remove(kind, row) {
    ask({ question: `Remove ${readable(row[0]).slice(0, 80)} from ${this.name}?`, text: 'This cannot be undone.', button: 'Remove', danger: true }, async () => {
      await this.run(...kind.remove(this.key, row));
      await this.load();
    });
  }

  async groups() {
    const all = (await this.run('XINFO', 'GROUPS', this.key)).map(record), groups = all.slice(0, groupsMost);
    const consumers = await pipeline(this.database, groups.map(g => ['XINFO', 'CONSUMERS', this.key, g.name]));
    const rows = groups.flatMap((g, i) => [
      [h('b', {}, readable(g.name)), count(g.pending), g.lag === null ? '?' : count(g.lag), g['last-delivered-id']],
      ...consumers[i].slice(0, pageSize).map(record).map(c => [`↳ ${readable(c.name)}`, count(c.pending), '', `idle for ${span(c.idle / 1000)}`])]);
    return h('div', { class: 'groups' }, h('h2', {}, 'Consumer groups', all.length > groups.length && h('small', {}, ` the first ${groupsMost} of ${count(all.length)}`)),
      table(['group and consumers', '#pending', '#unread', 'last delivered'], rows, { empty: 'This stream has none.' }));
  }

  buttons(ttl) {
    const old = ttl < 0 ? '' : String(Math.ceil(ttl / 1000));
    const seconds = h('input', { type: 'number', min: 1, placeholder: 'never', 'aria-label': 'Expires in seconds', value: old });
    const save = telling(async () => {
      await this.saveText?.();
      if (seconds.value !== old) await (seconds.value === '' ? this.run('PERSIST', this.key) : this.run('EXPIRE', this.key, seconds.value));
      tell(`${this.name} is saved.`);
      await this.load();
    });
    const remove = () => ask({ question: `Delete ${this.name}?`, text: 'The key and its value are gone on all nodes.', button: 'Delete', danger: true }, async () => {
      await this.run('DEL', this.key);
      await this.load();
    });
    return h('form', { class: 'tools', onsubmit: save }, h('label', {}, 'Expires in ', seconds, ' s'),
      h('span', { class: 'buttons' }, h('button', { class: 'main' }, 'Save'), h('button', { class: 'danger', type: 'button', onclick: remove }, 'Delete')));
  }
}

// shown returns an element as text. JSON opens to its formatted form.
function shown(value) {
  const text = readable(value), json = indented(text);
  return json === null ? text : h('details', {}, h('summary', {}, text.length > 60 ? `${text.slice(0, 60)}…` : text), h('pre', { class: 'json' }, json));
}

// choice is a row of buttons, of which one is pressed.
function choice(names, pressed, chosen) {
  const buttons = names.map((name, i) => h('button', { 'aria-pressed': String(i === pressed), onclick: () => {
    buttons.forEach((b, j) => b.setAttribute('aria-pressed', i === j));
    chosen(i);
  } }, name));
  return h('div', { class: 'choice', role: 'group' }, buttons);
}
