// Displays and edits a single key. Collections are shown one page of elements at a time.

import { collections } from './collections.js';
import { confirmAction, notify } from './dialog.js';
import { h, setChildren, table } from './dom.js';
import { bytes, count, indentJSON, duration } from './format.js';
import { locationOf } from './location.js';
import { call, decode, pairs, patternOf, pipeline, toBytes, readable, record } from './redis.js';
import { state } from './state.js';

const maxTextBytes = 256 << 10;
const pageSize = 100;
const maxGroups = 20;
const replaceDocument =
  "return redis.call('JSON.GET', KEYS[1]) == ARGV[1] and redis.call('JSON.SET', KEYS[1], '$', ARGV[2])";

const typeNamed = (name) => state.live.types.find((t) => t.name === name) ?? {};
const canWrite = () => state.live.rights.write;
// Wraps an async event handler so that its errors are shown as notifications.
const reportingErrors = (work) => async (e) => {
  e?.preventDefault();
  try {
    await work();
  } catch (error) {
    notify(error.message, true);
  }
};

export function sizeOf(info) {
  const { Unit, Units } = typeNamed(info.type);
  return info.size < 0
    ? '–'
    : Unit
      ? `${count(info.size)} ${info.size === 1 ? Unit : Units}`
      : bytes(info.size);
}

// Value renders a key into the element root. After each load, it calls onChange with the key's {
// type, ttl, size }, or with null if the key no longer exists.
export class Value {
  constructor(root, database, key, onChange) {
    Object.assign(this, {
      root,
      database,
      key,
      onChange,
      name: readable(key),
      positions: [undefined],
      filter: '',
    });
    this.run = (...args) => call(database, ...args);
  }

  async load() {
    // The location is also shown if the value cannot be read, because it may explain why.
    const location = locationOf(this.key);
    try {
      const [type, ttl, memory] = await pipeline(this.database, [
        ['TYPE', this.key],
        ['PTTL', this.key],
        ['MEMORY', 'USAGE', this.key],
      ]);
      if (type === 'none') {
        this.onChange(null);
        setChildren(this.root, h('p', { class: 'none' }, `${this.name} no longer exists.`));
        return;
      }
      const { Size, Summary, Text } = typeNamed(type);
      const info = { type, ttl, size: Size ? await this.run(...Size.split(' '), this.key) : -1 };
      this.onChange(info);
      this.saveText = null;
      const body =
        type === 'string'
          ? await this.text(info)
          : Text
            ? await this.document(info, Text)
            : collections[type]
              ? await this.elements(collections[type])
              : Summary &&
                table(
                  ['property', '#value'],
                  pairs(await this.run(Summary, this.key)).map((row) => row.map(readable)),
                );
      setChildren(
        this.root,
        h('h2', {}, this.name),
        h(
          'p',
          { class: 'none' },
          `${type} · ${sizeOf(info)} · about ${bytes(memory ?? 0)} of memory · ` +
            (ttl < 0 ? 'does not expire' : `expires in ${duration(ttl / 1000)}`),
        ),
        location,
        body,
        type === 'stream' && (await this.groups()),
        canWrite()
          ? this.buttons(ttl)
          : h(
              'p',
              { class: 'none' },
              'Editing requires write permission and a server started with ',
              h('code', {}, '--console write'),
              '.',
            ),
      );
    } catch (error) {
      setChildren(
        this.root,
        h('h2', {}, this.name),
        h('p', { class: 'bad' }, error.message),
        location,
      );
    }
  }

  async text(info) {
    if (info.size > maxTextBytes) {
      return h(
        'p',
        {},
        'This value is too large for the console. Use ',
        h('code', {}, 'vega-client get'),
        '.',
      );
    }
    const old = (await this.run('GET', this.key)) ?? '';
    const text = decode(old);
    const json = indentJSON(text ?? '');
    const area = h('textarea', {
      readonly: !canWrite() || text === null,
      spellcheck: 'false',
      'aria-label': 'Value',
      hidden: json !== null,
    });
    area.value = readable(old);
    this.saveText = async () => {
      if (area.readOnly || area.value === text) return;
      if ((await this.run('SET', this.key, toBytes(area.value), 'IFEQ', old, 'KEEPTTL')) === null) {
        throw new Error(`${this.name} has changed since you opened it. Reopen it and try again.`);
      }
    };
    if (json === null) {
      return [
        text === null &&
          h('p', { class: 'none' }, 'This value is not plain text, so it is shown quoted.'),
        area,
      ];
    }
    const formatted = h('pre', { class: 'json', tabindex: 0 }, json);
    return [
      h(
        'div',
        { class: 'tools' },
        toggleGroup(['JSON', 'raw'], 0, (i) => {
          formatted.textContent = indentJSON(area.value) ?? area.value;
          formatted.hidden = i === 1;
          area.hidden = i === 0;
        }),
      ),
      formatted,
      area,
    ];
  }

  // Renders a JSON document. getCommand is the name of the command that reads it.
  async document(info, getCommand) {
    if (info.size > maxTextBytes) {
      return h(
        'p',
        {},
        'This document is too large for the console. Read part of it with ',
        h('code', {}, `${getCommand} key path`),
        '.',
      );
    }
    const old = (await this.run(getCommand, this.key)) ?? '';
    const text = decode(old) ?? readable(old);
    const area = h('textarea', {
      readonly: !canWrite(),
      spellcheck: 'false',
      'aria-label': 'Document',
    });
    const shownText = (area.value = indentJSON(text) ?? text);
    this.saveText = async () => {
      if (area.readOnly || area.value === shownText) return;
      if (
        (await this.run('EVAL', replaceDocument, 1, this.key, old, toBytes(area.value))) === null
      ) {
        throw new Error(`${this.name} has changed since you opened it. Reopen it and try again.`);
      }
    };
    return area;
  }

  // Reads the current page. If the reply is too large, it retries with a smaller page size.
  async read(kind) {
    for (let size = pageSize; ; size /= 10) {
      try {
        return await kind.read(this.run, this.key, {
          at: this.positions.at(-1),
          reverse: this.reverse,
          size,
          filter: toBytes(patternOf(this.filter)),
        });
      } catch (error) {
        if (!error.large || size === 1) throw error;
      }
    }
  }

  async elements(kind) {
    this.reverse ??= kind.reverse ?? false;
    const { rows, next, columns = kind.columns } = await this.read(kind);
    const navigate = (positions) => {
      this.positions = positions;
      this.load();
    };
    const filter = h('input', {
      type: 'search',
      value: this.filter,
      placeholder: `Filter by ${kind.columns[0]}`,
      'aria-label': `Filter by ${kind.columns[0]}`,
    });
    const cell = (v) =>
      Array.isArray(v)
        ? pairs(v).map(([field, value]) =>
            h('div', {}, `${readable(field)}: `, renderElement(value)),
          )
        : renderElement(v);
    const actions = (row) =>
      h(
        'span',
        { class: 'buttons' },
        kind.edit &&
          decode(row[kind.edited]) !== null &&
          h('button', { onclick: () => this.edit(kind, row) }, 'Edit'),
        h('button', { onclick: () => this.remove(kind, row) }, 'Remove'),
      );
    return [
      h(
        'div',
        { class: 'tools' },
        kind.orders &&
          toggleGroup(kind.orders, +this.reverse, (i) => {
            this.reverse = i === 1;
            navigate([undefined]);
          }),
        kind.filters &&
          h(
            'form',
            {
              onsubmit: (e) => {
                e.preventDefault();
                this.filter = filter.value;
                navigate([undefined]);
              },
            },
            filter,
          ),
        h(
          'span',
          { class: 'buttons pages' },
          h(
            'button',
            {
              disabled: this.positions.length === 1,
              onclick: () => navigate(this.positions.slice(0, -1)),
            },
            'Previous',
          ),
          `page ${this.positions.length}`,
          h(
            'button',
            { disabled: next === undefined, onclick: () => navigate([...this.positions, next]) },
            'Next',
          ),
        ),
      ),
      h(
        'div',
        { class: 'elements' },
        table(
          [...columns, ...(canWrite() ? [''] : [])],
          rows.map((row) => [...row.map(cell), ...(canWrite() ? [actions(row)] : [])]),
          {
            empty:
              next === undefined
                ? 'No elements found.'
                : 'No matches on this page. Try the next page.',
          },
        ),
      ),
      canWrite() && this.addForm(kind),
    ];
  }

  addForm(kind) {
    const inputs = kind.fields.map((name) =>
      h('input', { placeholder: name, 'aria-label': `New ${name}` }),
    );
    return h(
      'form',
      {
        class: 'tools add',
        onsubmit: reportingErrors(async () => {
          if (
            (await this.run(...kind.add(this.key, ...inputs.map((i) => toBytes(i.value))))) === 0
          ) {
            throw new Error(`This ${kind.fields[0]} already exists.`);
          }
          notify('Element added.');
          await this.load();
        }),
      },
      inputs,
      h('button', {}, 'Add'),
    );
  }

  edit(kind, row) {
    const field = h('textarea', { spellcheck: 'false', 'aria-label': 'New value' });
    field.value = decode(row[kind.edited]);
    confirmAction(
      {
        question: `Edit ${readable(row[0]).slice(0, 80)} in ${this.name}`,
        text: field,
        button: 'Save',
      },
      async () => {
        await this.run(...kind.edit(this.key, row, toBytes(field.value)));
        await this.load();
      },
    );
    field.focus();
  }

  remove(kind, row) {
    confirmAction(
      {
        question: `Remove ${readable(row[0]).slice(0, 80)} from ${this.name}?`,
        text: 'This cannot be undone.',
        button: 'Remove',
        danger: true,
      },
      async () => {
        await this.run(...kind.remove(this.key, row));
        await this.load();
      },
    );
  }

  async groups() {
    const all = (await this.run('XINFO', 'GROUPS', this.key)).map(record);
    const groups = all.slice(0, maxGroups);
    const consumers = await pipeline(
      this.database,
      groups.map((group) => ['XINFO', 'CONSUMERS', this.key, group.name]),
    );
    const rows = groups.flatMap((group, i) => [
      [
        h('b', {}, readable(group.name)),
        count(group.pending),
        group.lag === null ? '?' : count(group.lag),
        group['last-delivered-id'],
      ],
      ...consumers[i]
        .slice(0, pageSize)
        .map(record)
        .map((consumer) => [
          `↳ ${readable(consumer.name)}`,
          count(consumer.pending),
          '',
          `idle for ${duration(consumer.idle / 1000)}`,
        ]),
    ]);
    return h(
      'div',
      { class: 'groups' },
      h(
        'h2',
        {},
        'Consumer groups',
        all.length > groups.length && h('small', {}, ` first ${maxGroups} of ${count(all.length)}`),
      ),
      table(['group and consumers', '#pending', '#unread', 'last delivered'], rows, {
        empty: 'This stream has no consumer groups.',
      }),
    );
  }

  buttons(ttl) {
    const old = ttl < 0 ? '' : String(Math.ceil(ttl / 1000));
    const seconds = h('input', {
      type: 'number',
      min: 1,
      placeholder: 'never',
      'aria-label': 'Seconds until expiration',
      value: old,
    });
    const save = reportingErrors(async () => {
      await this.saveText?.();
      if (seconds.value !== old) {
        await (seconds.value === ''
          ? this.run('PERSIST', this.key)
          : this.run('EXPIRE', this.key, seconds.value));
      }
      notify(`Saved ${this.name}.`);
      await this.load();
    });
    const remove = () =>
      confirmAction(
        {
          question: `Delete ${this.name}?`,
          text: 'The key and its value will be deleted from all nodes.',
          button: 'Delete',
          danger: true,
        },
        async () => {
          await this.run('DEL', this.key);
          await this.load();
        },
      );
    return h(
      'form',
      { class: 'tools', onsubmit: save },
      h('label', {}, 'Expires in ', seconds, ' s'),
      h(
        'span',
        { class: 'buttons' },
        h('button', { class: 'main' }, 'Save'),
        h('button', { class: 'danger', type: 'button', onclick: remove }, 'Delete'),
      ),
    );
  }
}

// Renders a collection element as text. A JSON value can be expanded to show it pretty-printed.
function renderElement(value) {
  const text = readable(value);
  const json = indentJSON(text);
  return json === null
    ? text
    : h(
        'details',
        {},
        h('summary', {}, text.length > 60 ? `${text.slice(0, 60)}…` : text),
        h('pre', { class: 'json' }, json),
      );
}

// Creates a group of toggle buttons in which exactly one button is pressed.
function toggleGroup(names, pressed, onSelect) {
  const buttons = names.map((name, i) =>
    h(
      'button',
      {
        'aria-pressed': String(i === pressed),
        onclick: () => {
          buttons.forEach((b, j) => b.setAttribute('aria-pressed', i === j));
          onSelect(i);
        },
      },
      name,
    ),
  );
  return h('div', { class: 'choice', role: 'group' }, buttons);
}
