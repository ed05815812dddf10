// Draws a story as a space-time diagram: a lane for each person and node, time downwards. Time is not to scale: what happens within a
// millisecond gets room, and long silence is folded. Only what is near the visible part is in the page, so that a run may be long.

import { ofArrow, ofMark } from './events.js';

const NS = 'http://www.w3.org/2000/svg';
const firstPerson = 101, foldMs = 20, bucket = 600;

export function el(name, attrs, parent, text) {
  const e = document.createElementNS(NS, name);
  for (const k in attrs) e.setAttribute(k, attrs[k]);
  if (text !== undefined) e.textContent = text;
  parent?.append(e);
  return e;
}

const isPill = m => ['value', 'same', 'locked', 'asked', 'reply', 'timeout', 'odd', 'call', 'leads', 'start', 'down'].includes(m.kind);

// widthOf measures a label in the page's font, as if it were bold.
const ruler = document.createElement('canvas').getContext('2d');
function widthOf(text, narrow) {
  ruler.font = `600 ${narrow ? 11.5 : 13}px ${getComputedStyle(document.body).fontFamily}`;
  return ruler.measureText(text).width;
}

// shorter fits the text of a message between two lanes of a phone.
const shorter = text => text.replace('would you vote for me?', 'would you?').replace(/^vote for me.*/, 'vote for me').replace(/^(.{6}).{2,}( #\d+)$/, '$1…$2');

export const lanesOf = story => [...story.people.map((_, i) => firstPerson + i), ...Array.from({ length: story.nodes }, (_, i) => i + 1)];

// places gives every moment that is drawn its height, and folds silence.
function places(story, arrows, marks, narrow) {
  const room = new Map(), want = (t, px) => room.set(t, Math.max(room.get(t) ?? 0, px));
  for (const a of arrows) {
    want(a.t, a.from >= firstPerson ? 24 : a.to >= firstPerson || a.text ? 18 : 8);
    want(a.u, a.kind === 'client' ? 18 : 8);
  }
  for (const m of marks) want(m.t, m.text ? 22 : 9);
  for (const s of story.spans) { want(s.t, 28); if (s.u) want(s.u, 14); }
  // On a phone, the text of a message reaches into the lanes beside it. So it needs room below a mark.
  const marked = new Set(marks.filter(m => m.text).map(m => m.t)), labelled = new Set(arrows.filter(a => a.text).map(a => a.t));
  const times = [...room.keys()].sort((a, b) => a - b), ys = [], folds = [];
  let y = 34, was = times[0];
  for (const t of times) {
    if (t - was > foldMs) { folds.push({ t: t - .001, y: y + 25, ms: Math.round(t - was) }); y += 52; }
    y += t === times[0] ? 0 : Math.max(room.get(t), narrow && marked.has(was) && labelled.has(t) ? 26 : 0);
    ys.push(y);
    was = t;
  }
  const index = t => {
    let low = 0, high = times.length;
    while (low < high) { const mid = (low + high) >> 1; if (times[mid] <= t) low = mid + 1; else high = mid; }
    return low - 1;
  };
  // The last drawn moment that is not after t, and a little below it for what lies in a fold.
  const at = t => { const i = index(t); return i < 0 ? 18 : ys[i] + (t - times[i] > foldMs ? 26 : 0); };
  return { at, folds, end: y };
}

export class Diagram {
  constructor(svg, story, { width, tall, all }) {
    Object.assign(this, { svg, story, width, narrow: width < 560, lanes: lanesOf(story), spans: [], buckets: new Map(), shown: new Set(), until: -Infinity });
    const arrows = story.arrows.filter(a => all || !a.minor), marks = story.marks.filter(m => all || !m.minor);
    const { at, folds, end } = places(story, arrows, marks, this.narrow);
    this.at = at;
    this.height = Math.max(end + 40, tall);
    this.gap = width / this.lanes.length;
    svg.replaceChildren();
    for (const [k, v] of Object.entries({ viewBox: `0 0 ${width} ${this.height}`, width, height: this.height })) svg.setAttribute(k, v);
    this.hover = el('rect', { x: 0, width, y: 0, height: 0, class: 'band hover' }, svg);
    this.band = el('rect', { x: 0, width, y: 0, height: 0, class: 'band now' }, svg);
    this.layers = ['ground', 'lines', 'top'].map(name => el('g', { class: name }, svg));
    for (const n of this.lanes) {
      el('line', { x1: this.x(n), x2: this.x(n), y1: 0, y2: this.height, class: `lane ${n >= firstPerson ? 'client' : ''} ${n === story.leader ? 'leads' : ''}` }, this.layers[0]);
    }
    el('text', { x: 10, y: 18, class: 'time' }, this.layers[0], 'time ↓');
    // A band for each step: the sentence and its part of the picture belong together.
    this.edges = story.steps.map(s => at(s.t) - 10);
    this.edges.push(Math.max(end + 30, (this.edges.at(-1) ?? 0) + 30));
    for (const f of folds) this.fold(f);
    for (const s of story.spans) this.span(s);
    this.lastLabels = new Map(); // of each sender and direction
    this.taken = new Map(); // the boxes of marks and labels, by bucket
    for (const m of marks) this.mark(m);
    for (const a of arrows) this.arrow(a);
  }

  x(lane) { return (this.lanes.indexOf(lane) + .5) * this.gap; }

  // add keeps something that appears at a moment, between two heights; make draws it into a layer.
  add(t, y1, y2, layer, make) {
    const item = { t, layer, make };
    for (let b = Math.floor(Math.min(y1, y2) / bucket); b <= Math.floor(Math.max(y1, y2) / bucket); b++) {
      if (!this.buckets.has(b)) this.buckets.set(b, []);
      this.buckets.get(b).push(item);
    }
  }

  // take reserves a box from left to right, at the first of the heights that is free, and returns that height.
  take(left, right, heights) {
    const near = y => [-20, 20].flatMap(dy => this.taken.get(Math.floor((y + dy) / bucket)) ?? []);
    const isFree = y => !near(y).some(b => b.left < right && left < b.right && Math.abs(b.y - y) < 17);
    const y = heights.find(isFree) ?? heights[0], b = Math.floor(y / bucket);
    this.taken.set(b, [...this.taken.get(b) ?? [], { left, right, y }]);
    return y;
  }

  fold(f) {
    const busy = this.story.spans.some(s => s.what === 'repeats' && s.t < f.t && (s.u ?? Infinity) > f.t);
    this.add(f.t, f.y - 12, f.y + 12, 0, g => {
      g.setAttribute('class', 'fold');
      for (const n of this.lanes) el('line', { x1: this.x(n), x2: this.x(n), y1: f.y - 12, y2: f.y + 12 }, g);
      el('text', { x: this.story.people.length * this.gap, y: f.y + 4 }, g, `${f.ms} ms${this.narrow ? '' : busy ? ' later' : ' of silence'}`);
    });
  }

  span(s) {
    // Between people and the node, between two nodes, or around one or two nodes.
    const own = this.x(s.lane), wide = this.gap * (['isolate', 'split'].includes(s.what) ? .56 : .34), ends = [own, s.what === 'split' ? this.x(s.peer) : own];
    const [a, b] = s.what === 'link' ? [own, this.x(s.peer)] : ['replies', 'requests'].includes(s.what) ? [this.x(this.lanes[0]), own]
      : [Math.min(...ends) - wide, Math.max(...ends) + wide];
    const y1 = this.at(s.t) - 8, y2 = Math.max(this.at(s.u ?? Infinity) + 4, y1 + 26);
    this.add(s.t, y1, y2, 0, g => {
      g.setAttribute('class', `span ${s.what}`);
      const e = el('rect', { x: Math.min(a, b) + this.gap * .12, width: Math.abs(b - a) - this.gap * .24, y: y1, rx: 8 }, g);
      this.spans.push({ e, y1, y2 });
      this.grow();
      el('text', { x: (a + b) / 2, y: y1 + (s.what === 'repeats' ? 38 : 15) }, g, s.text);
    });
  }

  arrow(a) {
    const people = a.from >= firstPerson || a.to >= firstPerson, y1 = this.at(a.t);
    let x2 = this.x(a.to), y2 = this.at(a.u);
    const x1 = this.x(a.from), dir = Math.sign(x2 - x1), off = people ? 7 : 5;
    if (a.lost) { x2 -= dir * this.gap / 2; y2 = y1 + (people ? 8 : 0); } // just before its receiver, and never on another lane
    const sx = x1 + dir * off, ex = a.lost ? x2 : x2 - dir * off;
    this.add(a.t, y1, y2, 1, g => {
      g.setAttribute('class', `arrow ${a.kind} ${a.lost ? 'lost' : ''} ${a.minor ? 'minor' : ''}`);
      g.dataset.says = ofArrow(this.story, a);
      el('path', { d: `M${sx} ${y1}L${ex} ${y2}`, class: 'near' }, g); // so that one need not hit the line itself
      el('path', { d: `M${sx} ${y1}L${ex} ${y2}` }, g);
      if (a.lost) el('path', { d: `M${ex - 5} ${y2 - 5}l10 10m0 -10l-10 10`, class: 'cross' }, g);
      else el('path', { d: 'M0 0L-8 -4L-8 4Z', class: 'head', transform: `translate(${ex} ${y2}) rotate(${Math.atan2(y2 - y1, ex - sx) * 180 / Math.PI})` }, g);
    });
    if (!a.text || !people && a.lost) return;
    // A label stands beside the person, or beside the node that speaks. What a node says to many is written once.
    const side = `${a.from} ${dir}`, last = this.lastLabels.get(side);
    const crowded = !people && last && y1 - last.y < 12;
    if (crowded && last.text === a.text) return;
    if (!people && !crowded) this.lastLabels.set(side, { y: y1, text: a.text });
    const there = people ? a.from >= firstPerson : !crowded;
    const [own, other] = there ? [x1, this.x(a.to)] : [this.x(a.to), x1];
    const lx = a.lost ? ex + dir * 14 : own + Math.sign(other - own) * (this.gap / 2 + (this.narrow && people ? 14 : 0));
    const above = y1 + (y2 - y1) * (a.lost ? 1 : (lx - sx) / (ex - sx)) - (a.lost ? 0 : 11);
    const text = this.narrow && !people ? shorter(a.text) : a.text, w = widthOf(text, this.narrow);
    const left = lx - (a.lost ? (dir < 0 ? w : 0) : w / 2);
    // If a mark or another label is in the way, the label moves below its arrow, or further away.
    const ly = 4 + this.take(left, left + w, [0, 19, -9, 28, -18, -27, 37].map(dy => above + dy));
    this.add(a.t, y1, y2, 2, g => {
      g.setAttribute('class', `label ${a.kind} ${a.lost ? `lost ${dir < 0 ? 'left' : 'right'}` : ''}`);
      el('text', { x: lx, y: ly }, g, text);
    });
  }

  mark(m) {
    const y = this.at(m.t), pill = isPill(m);
    const aside = this.narrow && !pill && m.lane < firstPerson && m.lane !== this.story.leader;
    const text = aside ? '' : this.narrow && ['value', 'same'].includes(m.kind) ? m.text.replace(/.* = /, '= ') : m.text ?? '';
    const lane = this.x(m.lane), w = Math.max(widthOf(text, this.narrow) + (pill ? 14 : 12), 22);
    // Text stands on the left if the arrows of an entry leave to the right, or if the picture ends there.
    const left = (m.kind === 'entry' && m.lane === 1) || lane + w > this.width;
    const x = pill ? Math.max(w / 2, Math.min(lane, this.width - w / 2)) - lane : (left ? -w : w) / 2;
    this.take(lane + x - w / 2, lane + x + w / 2, [y]);
    this.add(m.t, y - 11, y + 11, 2, g => {
      g.setAttribute('class', `mark ${m.kind}`);
      g.dataset.says = ofMark(this.story, m);
      g.setAttribute('transform', `translate(${lane} ${y})`);
      if (pill) {
        el('rect', { x: x - w / 2, y: -10, width: w, height: 20, rx: 10 }, g);
        el('text', { x, y: 4, class: 'in' }, g, text);
      } else if (m.kind === 'commit' || m.kind === 'voted') {
        el('circle', { r: 7 }, g);
        el('path', { d: 'M-3 0l2 2.5l4 -5', class: 'tick' }, g);
      } else el('rect', { x: -5, y: -5, width: 10, height: 10, rx: 2 }, g);
      if (text && !pill) el('text', { x: left ? -12 : 12, y: 4, class: left ? 'left' : '' }, g, text);
    });
  }

  // render puts into the page what is near the visible part, and takes out the rest.
  render(top, tall) {
    const near = new Set();
    for (let b = Math.floor((top - 200) / bucket); b <= Math.floor((top + tall + 200) / bucket); b++) for (const item of this.buckets.get(b) ?? []) near.add(item);
    for (const item of this.shown) if (!near.has(item)) { item.e.remove(); this.shown.delete(item); }
    for (const item of near) {
      if (!this.shown.has(item)) {
        if (!item.e) item.make(item.e = el('g', {}));
        item.e.classList.toggle('later', item.t >= this.until);
        this.layers[item.layer].append(item.e);
        this.shown.add(item);
      }
    }
  }

  // show lets everything before a moment be seen, and marks a step. -1: none.
  show(until, step) {
    this.until = until;
    for (const item of this.shown) item.e.classList.toggle('later', item.t >= until);
    this.cover(this.band, step);
    this.grow();
  }

  // grow lets faults reach down to the present moment.
  grow() {
    const now = this.until === Infinity ? Infinity : this.at(this.until) - 8;
    for (const { e, y1, y2 } of this.spans) e.setAttribute('height', Math.max(26, Math.min(now, y2) - y1));
  }

  cover(band, step) {
    band.setAttribute('y', step < 0 ? 0 : this.edges[step]);
    band.setAttribute('height', step < 0 ? 0 : Math.max(0, this.edges[step + 1] - this.edges[step]));
  }

  // heads names the lanes, for a picture without the cards above it.
  heads() {
    for (const n of this.lanes) el('text', { x: this.x(n), y: 18, class: `who ${n >= firstPerson ? 'client' : ''}` }, this.layers[2], n >= firstPerson ? this.story.people[n - firstPerson] : `node ${n}`);
  }

  // nodeAt is the node whose lane is near a distance from the left; 0: none.
  nodeAt(x) { return this.lanes.find(n => n < firstPerson && Math.abs(this.x(n) - x) < 16) ?? 0; }

  // stepAt is the step whose band is at a height; -1: none.
  stepAt(y) { return y < this.edges[0] ? -1 : Math.min(this.edges.findLastIndex(e => e <= y), this.story.steps.length - 1); }
}
