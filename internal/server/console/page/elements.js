// Shows the elements of a collection one page at a time, and lets the user add, change and remove
// them.

import { collections } from './collections.js';
import { confirmAction, notify } from './dialog.js';
import { h, table } from './dom.js';
import { whyNotEditable } from './edit.js';
import { indentJSON } from './format.js';
import { Excerpt, call, decode, formatName, pairs, patternOf, readable, toBytes } from './redis.js';

const pageSize = 100;
// Longer text is folded.
const maxCellLength = 300;

// Elements is the part of a Value that lists its elements.
export class Elements {
  constructor(value, type) {
    this.value = value;
    this.type = type;
    this.kind = collections[type];
    this.reverse = this.kind.reverse ?? false;
    this.positions = [undefined]; // where each page up to the current one starts
  }

  // Reads the current page. If that fails, it tries smaller pages, because the reply may be too large.
  async read() {
    const { database, key, filter } = this.value;
    for (let size = pageSize; ; size /= 10) {
      try {
        return await this.kind.read((...args) => call(database, ...args), key, {
          at: this.positions.at(-1),
          reverse: this.reverse,
          size,
          filter: toBytes(patternOf(filter)),
        });
      } catch (error) {
        if (!error.fromCommand || error.denied || size === 1) throw error;
      }
    }
  }

  navigate(positions) {
    this.positions = positions;
    this.value.load();
  }

  // Returns the current page with its controls. may(action) reports what the user may do.
  async render(may) {
    const { rows, next, columns = this.kind.columns } = await this.read();
    const hasActions = may('change') || may('remove');
    const empty =
      next === undefined ? 'No elements found.' : 'No matches on this page. Try the next page.';
    return [
      this.tools(next),
      h(
        'div',
        { class: 'elements' },
        table(
          hasActions ? [...columns, ''] : columns,
          rows.map((row) => [
            ...row.map(renderCell),
            ...(hasActions ? [this.actions(row, may)] : []),
          ]),
          { empty, keys: rows.map(([element]) => String(element)) },
        ),
      ),
    ];
  }

  tools(next) {
    const { kind, positions } = this;
    const label = `Filter by ${kind.columns[0]}`;
    const filter = h('input', {
      type: 'search',
      value: this.value.filter,
      placeholder: label,
      'aria-label': label,
    });
    const onsubmit = (e) => {
      e.preventDefault();
      this.value.setFilter(filter.value);
      this.navigate([undefined]);
    };
    const pageButton = (text, disabled, to) =>
      h('button', { disabled, onclick: () => this.navigate(to) }, text);
    return h(
      'div',
      { class: 'tools', key: this.type },
      kind.orders &&
        toggleGroup(kind.orders, +this.reverse, (i) => {
          this.reverse = i === 1;
          this.navigate([undefined]);
        }),
      kind.filters && h('form', { onsubmit }, filter),
      h(
        'span',
        { class: 'buttons pages' },
        pageButton('Previous', positions.length === 1, positions.slice(0, -1)),
        `page ${positions.length}`,
        pageButton('Next', next === undefined, [...positions, next]),
      ),
    );
  }

  actions([element, value], may) {
    if (element instanceof Excerpt) {
      return h('small', {}, `This ${this.kind.columns[0]} is too long to edit or remove here.`);
    }
    const shown = this.kind.hasValue ? value : undefined;
    const target = { element: String(element), shown };
    const obstacle = may('change') && whyNotEditable(shown);
    return [
      h(
        'span',
        { class: 'buttons' },
        may('change') && !obstacle && h('button', { onclick: () => this.change(target) }, 'Edit'),
        may('remove') && h('button', { onclick: () => this.remove(target) }, 'Remove'),
      ),
      obstacle && h('small', {}, obstacle),
    ];
  }

  describe({ element }) {
    return `${this.type === 'list' ? 'element ' : ''}${formatName(element).slice(0, 80)}`;
  }

  change(target) {
    const field = h('textarea', { spellcheck: 'false', 'aria-label': 'New value' });
    field.value = decode(target.shown);
    const question = `Edit ${this.describe(target)} in ${this.value.name}`;
    const apply = this.value.dialogEditor();
    confirmAction({ question, text: field, button: 'Save' }, async () => {
      await apply({ action: 'change', ...target, value: toBytes(field.value) });
      notify(`Saved ${this.describe(target)}.`);
    });
    field.focus();
  }

  remove(target) {
    const question = `Remove ${this.describe(target)} from ${this.value.name}?`;
    const apply = this.value.dialogEditor();
    confirmAction(
      { question, text: 'This cannot be undone.', button: 'Remove', danger: true },
      async () => {
        await apply({ action: 'remove', ...target });
        notify(`Removed ${this.describe(target)}.`);
      },
    );
  }

  addForm() {
    // The first field is required, so that submitting twice does not add an empty element.
    const inputs = Object.entries(this.kind.inputs).map(([name, label], i) =>
      h('input', { name, required: i === 0, placeholder: label, 'aria-label': `New ${label}` }),
    );
    const add = async (apply) => {
      const parts = inputs.map((input) => [input.name, toBytes(input.value)]);
      await apply({ action: 'add', ...Object.fromEntries(parts) });
      form.reset();
      notify('Element added.');
    };
    const form = h(
      'form',
      { class: 'tools add', key: this.type, onsubmit: (e) => this.value.submit(e, add) },
      inputs,
      h('button', {}, 'Add'),
    );
    return form;
  }
}

// Renders a cell of a row. The fields of a stream entry are an array.
function renderCell(cell) {
  if (!Array.isArray(cell)) return renderText(cell);
  return pairs(cell).map(([field, value]) =>
    h('div', {}, renderText(field), ': ', renderText(value)),
  );
}

// Renders a value as text. JSON and long text are folded, and can be expanded.
function renderText(value) {
  const text = readable(value);
  const json = indentJSON(text);
  if (json === null && text.length <= maxCellLength) return text;
  return h(
    'details',
    {},
    h('summary', {}, text.length > 60 ? `${text.slice(0, 60)}…` : text),
    h('pre', { class: 'json' }, json ?? text),
  );
}

// Creates a group of toggle buttons in which exactly one button is pressed.
export const toggleGroup = (names, pressed, onSelect) =>
  h(
    'div',
    { class: 'choice', role: 'group' },
    names.map((name, i) =>
      h('button', { 'aria-pressed': String(i === pressed), onclick: () => onSelect(i) }, name),
    ),
  );
