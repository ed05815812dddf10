// The laboratory's entry point, which shows the page that the address selects (see address.js).

import * as address from './address.js';
import * as experiment from './experiment.js';
import * as free from './free.js';
import * as home from './home.js';
import * as stage from './stage.js';
import { $, setHTML } from './dom.js';
import { download, errorMessage } from './loading.js';
import { escape } from './text.js';

let experiments;
// visit is aborted when the user goes to another address. Asynchronous code checks its signal, so
// that a late result never replaces a newer page.
let visit = new AbortController();
// The page on the screen: "", "free" or an experiment's number. Its runs all share that page.
let page;

function renderNav() {
  const current = (name) => (name === page ? 'aria-current="page"' : '');
  const links = experiments.map(
    ({ number, title }) => `<a href="#/${number}" title="${escape(title)}"
      ${current(String(number))}
      aria-label="Experiment ${number}: ${escape(title)}">${number}</a>`,
  );
  setHTML($('nav'), `${links.join('')}<a href="#/free" ${current('free')}>free play</a>`);
}

function showHome(html) {
  $('home').hidden = false;
  $('bench').hidden = true;
  setHTML($('home'), html);
}

function showFailure(title, html) {
  document.title = `${title} · VegaDB laboratory`;
  setHTML($('notes'), '');
  showHome(`<div class="intro"><h1>${title}</h1><p role="alert">${html}</p>
    <p><a href="#/">All experiments</a></p></div>`);
}

function renderHome() {
  document.title = 'VegaDB laboratory';
  showHome(home.html(experiments));
}

// Shows the page at an address, and returns without waiting for its run.
async function open({ path, params }, signal) {
  experiments ??= await download('experiments.json');
  signal.throwIfAborted();
  renderNav();
  const entry = experiments.find((e) => String(e.number) === path);
  if (page === '') {
    renderHome();
  } else if (page === 'free') {
    await free.open(path, signal);
  } else if (entry) {
    await experiment.open(entry.number, experiments.length, params, signal);
  } else {
    const subject = /^\d+$/.test(path) ? `experiment ${path}` : `page “${escape(path)}”`;
    showFailure('Page not found', `The laboratory has no ${subject}.`);
  }
}

async function route(to) {
  visit.abort();
  visit = new AbortController();
  const { signal } = visit;
  const previous = page;
  page = to.path.startsWith('s/') ? 'free' : to.path;
  stage.leave();
  $('menu').close();
  $('home').hidden = true;
  $('bench').hidden = false;
  if (page !== previous) {
    setHTML($('notes'), '');
    $('stage').classList.add('soon');
    scrollTo(0, 0);
  }
  try {
    await open(to, signal);
  } catch (error) {
    if (signal.aborted) return;
    showFailure('This page cannot be shown', errorMessage(error));
  }
  // Let the keyboard and screen readers continue from the title of a new page.
  const title = document.querySelector('main:not([hidden]) h1');
  const focusIsLost = document.activeElement === document.body;
  if (title && previous !== undefined && (page !== previous || focusIsLost)) {
    title.tabIndex = -1;
    title.focus({ preventScroll: true });
  }
}

addEventListener('click', ({ target }) => {
  if (target.matches('[data-retry]')) address.retry();
});

// Another tab has saved its progress.
addEventListener('storage', () => {
  if (page === '' && experiments) renderHome();
  else experiment.showProgress();
});

address.listen(route);
