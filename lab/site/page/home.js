// The first page: a card for each experiment, with a sketch of its run and what the reader has found.
import { escape } from './text.js';
import { remembered } from './progress.js';

// sketch draws the messages of a run without words. Lanes and heights are percentages.
const sketch = s => `<svg viewBox="0 0 100 44" preserveAspectRatio="none" aria-hidden="true">
  ${s.lanes.map(x => `<path class="lane" d="M${x} 0V44"/>`).join('')}
  ${s.lines.map(([kind, x1, y1, x2, y2]) => `<path class="${kind}" d="M${x1} ${y1}L${x2} ${y2}"/>`).join('')}</svg>`;

export function show(home, list) {
  document.title = 'VegaDB laboratory';
  home.innerHTML = `<div class="intro"><h1>What can go wrong between three computers?</h1>
    <p>Thirteen small experiments with a real distributed database. It runs in your browser: the product's own code, with a network and disks that fail when you say so.
      Each experiment takes about five minutes. <b>Guess, watch, and then turn the dials.</b></p></div>
    <ol class="experiments">${list.map(e => {
      const found = Object.keys(remembered(e.number)).length;
      return `<li><a href="#/${e.number}"><figure>${sketch(e.sketch)}</figure><small>${e.number} · ${escape(e.topic)}</small><h2>${escape(e.title)}</h2>
        <p class="found" aria-label="${found} of ${e.cells} found">${Array.from({ length: e.cells }, (_, i) => `<i class="${i < found ? 'on' : ''}"></i>`).join('')}</p></a></li>`;
    }).join('')}</ol>
    <p class="more"><a href="#/free">Free play</a>: your own experiment, with a link that replays it.</p>`;
}
