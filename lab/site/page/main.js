// Which page is shown follows from what is behind the #: / the experiments, /5 one of them, /free free play, /s/… a run that a link holds.
import * as experiment from './experiment.js';
import * as free from './free.js';
import * as home from './home.js';
import * as stage from './stage.js';
import { escape } from './text.js';

const $ = id => document.getElementById(id);
const list = fetch('experiments.json').then(answer => answer.json());

async function route() {
  const [, page = '', packed] = location.hash.split('/');
  stage.leave();
  $('menu').close();
  scrollTo(0, 0);
  if (page !== 's') $('notes').scrollTop = 0;
  $('home').hidden = page !== '';
  $('bench').hidden = page === '';
  try {
    list.then(all => { $('nav').innerHTML = all.map(e => `<a href="#/${e.number}" title="${escape(e.title)}" ${String(e.number) === page ? 'aria-current="page"' : ''} aria-label="Experiment ${e.number}: ${escape(e.title)}">${e.number}</a>`)
      .join('') + `<a href="#/free" ${page === 'free' || page === 's' ? 'aria-current="page"' : ''}>free play</a>`; });
    if (page === '') home.show($('home'), await list);
    else if (page === 'free' || page === 's') await free.open(packed);
    else await experiment.open(Number(page));
  } catch (error) {
    $('notes').innerHTML = `<h1>Nothing here</h1><p role="alert">${escape(error.message)}</p><p><a href="#/">All experiments</a></p>`;
  }
}
addEventListener('hashchange', route);
route();
