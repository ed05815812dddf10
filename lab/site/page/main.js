// The laboratory's entry point. The URL fragment selects the page:
//
//   #/       the list of experiments
//   #/5      experiment 5
//   #/free   free play
//   #/s/...  a run that is encoded in the link

import * as experiment from './experiment.js';
import * as free from './free.js';
import * as home from './home.js';
import * as stage from './stage.js';
import { escape } from './text.js';

const $ = (id) => document.getElementById(id);
const experimentList = fetch('experiments.json').then((response) => response.json());

function renderNav(experiments, page) {
  const current = (isCurrent) => (isCurrent ? 'aria-current="page"' : '');
  const links = experiments.map(
    ({ number, title }) => `<a href="#/${number}" title="${escape(title)}"
      ${current(String(number) === page)}
      aria-label="Experiment ${number}: ${escape(title)}">${number}</a>`,
  );
  links.push(`<a href="#/free" ${current(page === 'free' || page === 's')}>free play</a>`);
  $('nav').innerHTML = links.join('');
}

async function route() {
  const [, page = '', packed] = location.hash.split('/');
  stage.leave();
  $('menu').close();
  scrollTo(0, 0);
  if (page !== 's') $('notes').scrollTop = 0;
  $('home').hidden = page !== '';
  $('bench').hidden = page === '';
  try {
    experimentList.then((all) => renderNav(all, page));
    if (page === '') home.show($('home'), await experimentList);
    else if (page === 'free' || page === 's') await free.open(packed);
    else await experiment.open(Number(page));
  } catch (error) {
    $('notes').innerHTML = `<h1>Page not found</h1>
      <p role="alert">${escape(error.message)}</p>
      <p><a href="#/">All experiments</a></p>`;
  }
}

addEventListener('hashchange', route);
route();
