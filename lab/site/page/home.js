// The home page. It shows a card for each experiment, with a thumbnail of its run and the user's
// progress.

import { escape } from './text.js';
import { savedResults } from './progress.js';

const message = ([kind, x1, y1, x2, y2]) => `<path class="${kind}" d="M${x1} ${y1}L${x2} ${y2}"/>`;

// Draws a thumbnail of a run's messages, without labels. The coordinates are percentages.
const sketch = (run) => `<svg viewBox="0 0 100 44" preserveAspectRatio="none"
  aria-hidden="true">
  ${run.lanes.map((x) => `<path class="lane" d="M${x} 0V44"/>`).join('')}
  ${run.lines.map(message).join('')}</svg>`;

function card(experiment) {
  const { number, topic, title, cells } = experiment;
  const found = Object.keys(savedResults(number)).length;
  const dots = Array.from({ length: cells }, (_, i) => `<i class="${i < found ? 'on' : ''}"></i>`);
  return `<li><a id="open-${number}" href="#/${number}"><figure>${sketch(experiment.sketch)}</figure>
    <small>${number} · ${escape(topic)}</small><h2>${escape(title)}</h2>
    <p class="found" role="img"
      aria-label="${found} of ${cells} runs completed">${dots.join('')}</p>
  </a></li>`;
}

export function html(experiments) {
  return `<div class="intro"><h1>What can go wrong between three computers?</h1>
    <p>Try fourteen short experiments on a real distributed database. VegaDB's own code runs in
      your browser, with a simulated network and disks that fail when you tell them to. Each
      experiment takes about five minutes.
      <b>Make a guess, watch the run, and then change the settings.</b></p></div>
    <ol class="experiments">${experiments.map(card).join('')}</ol>
    <p class="more">In <a href="#/free">free play</a>, you can design your own experiment and share
      a link that replays it.</p>`;
}
