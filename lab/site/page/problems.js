// Shows what is wrong with the form of free play, next to the field or line concerned. It also
// maintains the script's line numbers, which mark the wrong lines.
//
// A problem is { field, line, text }, as the simulator reports it. line counts from 1, and is a
// line of the script or a position in the list of faults.

import { $ } from './dom.js';
import { escape } from './text.js';

// Longer lists are cut off, so that they fit on the screen along with their field.
const maxListed = 4;

// Numbers the lines of the script, and marks the given ones as wrong.
export function numberLines(wrong = []) {
  const { script } = $('free').elements;
  if (!script) return;
  const number = (_, i) => `<div class="${wrong.includes(i + 1) ? 'wrong' : ''}">${i + 1}</div>`;
  $('lines').innerHTML = script.value.split('\n').map(number).join('');
  script.onscroll = () => ($('lines').scrollTop = script.scrollTop);
  script.onscroll();
}

// Returns a problem for each number field that does not contain a whole number in its range. Such a
// value cannot be put in an order, so the simulator cannot check it.
export function unreadableNumbers() {
  return [...$('free').querySelectorAll('input:invalid')].map((input) => {
    const row = input.closest('[data-fault]');
    const subject = row ? 'The time' : 'The seed';
    const range = input.validity.rangeOverflow ? `at most ${input.max}` : `at least ${input.min}`;
    return {
      field: row ? 'faults' : input.name,
      line: row ? Number(row.dataset.fault) + 1 : undefined,
      text: `${subject} must be a whole number of ${range}.`,
    };
  });
}

// Returns the control that a problem is about, and the element that its message follows.
function locate({ field, line }) {
  const row = field === 'faults' && $('faults').children[line - 1];
  if (row) return [row.querySelector('input:invalid') ?? row.firstElementChild, row.lastChild];
  if (field === 'faults') return [undefined, $('faults')];
  const control = $('free').elements.namedItem(field);
  if (!control) return [undefined, $('actions')];
  return [control, control.closest('.row') ?? control.closest('label')];
}

export function clear() {
  for (const list of $('free').querySelectorAll('.problems')) list.remove();
  for (const control of $('free').querySelectorAll('[aria-invalid]')) {
    control.removeAttribute('aria-invalid');
    control.removeAttribute('aria-describedby');
  }
  numberLines();
}

// Shows problems. If goThere is true, it also takes the user to the first one.
export function show(problems, goThere = true) {
  clear();
  const lineOf = (problem) => problem.field === 'script' && problem.line;
  const message = (problem) =>
    `<div>${lineOf(problem) ? `<b>Line ${problem.line}:</b> ` : ''}${escape(problem.text)}</div>`;
  [...Map.groupBy(problems, (problem) => locate(problem)[1])].forEach(([place, group], i) => {
    const more = group.length > maxListed ? `…and ${group.length - maxListed} more.` : '';
    place.insertAdjacentHTML(
      'afterend',
      `<div id="problems-${i}" class="problems error" role="alert">
        ${group.slice(0, maxListed).map(message).join('')}${more}</div>`,
    );
    for (const [control] of group.map(locate)) {
      control?.setAttribute('aria-invalid', 'true');
      control?.setAttribute('aria-describedby', `problems-${i}`);
    }
  });
  const wrongLines = problems.map(lineOf).filter(Boolean);
  numberLines(wrongLines);
  if (!goThere) return;
  if (wrongLines.length) moveCaret($('free').elements.script, wrongLines[0]);
  $('free').querySelector('[aria-invalid]')?.focus();
  $('free').querySelector('.problems').scrollIntoView({ block: 'nearest' });
}

// Puts the caret at the end of a line, and scrolls that line into view.
function moveCaret(script, line) {
  const end = script.value.split('\n').slice(0, line).join('\n').length;
  script.setSelectionRange(end, end);
  script.scrollTop = ($('lines').children[line - 1]?.offsetTop ?? 0) - script.clientHeight / 2;
}
