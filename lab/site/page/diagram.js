// Draws a story (the record of one simulated run) as a space-time diagram. Each client and each
// node has a vertical lane, and time runs downward.
//
// Time is not drawn to scale. Events within the same millisecond are spread out, and long idle
// periods are collapsed into "folds". To support long runs, only the elements near the viewport are
// attached to the document.

import { describeArrow, describeMark } from './events.js';

const NS = 'http://www.w3.org/2000/svg';
// Lanes are identified by number. Nodes start at 1, and clients start at firstClientLane.
const firstClientLane = 101;
// An idle period longer than this is collapsed into a fold.
const foldMs = 20;
// Elements are indexed by vertical position, in buckets of this many pixels.
const bucketHeight = 600;

// Creates an SVG element and appends it to parent, if a parent is given.
export function svgElement(name, attrs, parent, text) {
  const e = document.createElementNS(NS, name);
  for (const k in attrs) e.setAttribute(k, attrs[k]);
  if (text !== undefined) e.textContent = text;
  parent?.append(e);
  return e;
}

// Reports whether a mark (an event on a single lane) is drawn as text in a rounded box.
const isPill = (mark) =>
  [
    'value',
    'same',
    'locked',
    'asked',
    'reply',
    'timeout',
    'odd',
    'call',
    'leads',
    'start',
    'down',
  ].includes(mark.kind);

// textWidth uses this canvas to measure labels. It assumes bold text in the page's font.
const ruler = document.createElement('canvas').getContext('2d');
function textWidth(text, narrow) {
  ruler.font = `600 ${narrow ? 11.5 : 13}px ${getComputedStyle(document.body).fontFamily}`;
  return ruler.measureText(text).width;
}

export const lanesOf = (story) => [
  ...story.people.map((_, i) => firstClientLane + i),
  ...Array.from({ length: story.nodes }, (_, i) => i + 1),
];

// Assigns a y coordinate to the time of every event, and collapses idle periods. Returns a function
// that maps a time to a y coordinate, the list of folds, and the last y coordinate.
function layOutTimes(story, arrows, marks, narrow) {
  const spacing = new Map();
  const requireSpace = (t, px) => spacing.set(t, Math.max(spacing.get(t) ?? 0, px));
  for (const a of arrows) {
    requireSpace(a.t, a.from >= firstClientLane ? 24 : a.to >= firstClientLane || a.text ? 18 : 8);
    requireSpace(a.u, a.kind === 'client' ? 18 : 8);
  }
  for (const m of marks) requireSpace(m.t, m.text ? 22 : 9);
  for (const s of story.spans) {
    requireSpace(s.t, 28);
    if (s.u) requireSpace(s.u, 14);
  }
  // On a phone, a message label extends into the neighboring lanes, so it needs extra space when it
  // follows a mark.
  const marked = new Set(marks.filter((m) => m.text).map((m) => m.t));
  const labeled = new Set(arrows.filter((a) => a.text).map((a) => a.t));
  const times = [...spacing.keys()].sort((a, b) => a - b);
  const ys = [];
  const folds = [];
  let y = 34;
  let previous = times[0];
  for (const t of times) {
    if (t - previous > foldMs) {
      folds.push({ t: t - 0.001, y: y + 25, ms: Math.round(t - previous) });
      y += 52;
    }
    y +=
      t === times[0]
        ? 0
        : Math.max(spacing.get(t), narrow && marked.has(previous) && labeled.has(t) ? 26 : 0);
    ys.push(y);
    previous = t;
  }
  const index = (t) => {
    let low = 0;
    let high = times.length;
    while (low < high) {
      const mid = (low + high) >> 1;
      if (times[mid] <= t) low = mid + 1;
      else high = mid;
    }
    return low - 1;
  };
  // A time maps to the last event at or before it. A time inside a fold maps slightly lower.
  const at = (t) => {
    const i = index(t);
    return i < 0 ? 18 : ys[i] + (t - times[i] > foldMs ? 26 : 0);
  };
  return { at, folds, end: y };
}

export class Diagram {
  constructor(svg, story, { width, tall, all }) {
    Object.assign(this, {
      svg,
      story,
      width,
      narrow: width < 560,
      lanes: lanesOf(story),
      spans: [],
      buckets: new Map(),
      shown: new Set(),
      until: -Infinity,
    });
    const arrows = story.arrows.filter((a) => all || !a.minor);
    const marks = story.marks.filter((m) => all || !m.minor);
    const { at, folds, end } = layOutTimes(story, arrows, marks, this.narrow);
    this.at = at;
    this.height = Math.max(end + 40, tall);
    this.gap = width / this.lanes.length;
    svg.replaceChildren();
    for (const [k, v] of Object.entries({
      viewBox: `0 0 ${width} ${this.height}`,
      width,
      height: this.height,
    })) {
      svg.setAttribute(k, v);
    }
    this.hover = svgElement('rect', { x: 0, width, y: 0, height: 0, class: 'band hover' }, svg);
    this.band = svgElement('rect', { x: 0, width, y: 0, height: 0, class: 'band now' }, svg);
    this.layers = ['ground', 'lines', 'top'].map((name) => svgElement('g', { class: name }, svg));
    for (const n of this.lanes) {
      svgElement(
        'line',
        {
          x1: this.x(n),
          x2: this.x(n),
          y1: 0,
          y2: this.height,
          class: `lane ${n >= firstClientLane ? 'client' : ''} ${n === story.leader ? 'leads' : ''}`,
        },
        this.layers[0],
      );
    }
    svgElement('text', { x: 10, y: 18, class: 'time' }, this.layers[0], 'time ↓');
    // Each step has a horizontal band, which highlights the events that its caption describes.
    this.edges = story.steps.map((s) => at(s.t) - 10);
    this.edges.push(Math.max(end + 30, (this.edges.at(-1) ?? 0) + 30));
    for (const f of folds) this.fold(f);
    for (const s of story.spans) this.span(s);
    // The most recent label for each sender and direction.
    this.lastLabels = new Map();
    // The areas occupied by marks and labels, indexed by bucket.
    this.occupied = new Map();
    for (const m of marks) this.mark(m);
    for (const a of arrows) this.arrow(a);
  }

  x(lane) {
    return (this.lanes.indexOf(lane) + 0.5) * this.gap;
  }

  // Registers an element that appears at time t and extends from y1 to y2. The draw callback is not
  // called until the element first comes near the viewport.
  add(t, y1, y2, layer, draw) {
    const item = { t, layer, draw };
    for (
      let b = Math.floor(Math.min(y1, y2) / bucketHeight);
      b <= Math.floor(Math.max(y1, y2) / bucketHeight);
      b++
    ) {
      if (!this.buckets.has(b)) this.buckets.set(b, []);
      this.buckets.get(b).push(item);
    }
  }

  // Reserves the area between left and right at the first free y coordinate in candidates, and
  // returns that coordinate. If none is free, it uses the first candidate.
  reserve(left, right, candidates) {
    const near = (y) =>
      [-20, 20].flatMap((dy) => this.occupied.get(Math.floor((y + dy) / bucketHeight)) ?? []);
    const isFree = (y) =>
      !near(y).some((b) => b.left < right && left < b.right && Math.abs(b.y - y) < 17);
    const y = candidates.find(isFree) ?? candidates[0];
    const b = Math.floor(y / bucketHeight);
    this.occupied.set(b, [...(this.occupied.get(b) ?? []), { left, right, y }]);
    return y;
  }

  fold(fold) {
    const busy = this.story.spans.some(
      (s) => s.what === 'repeats' && s.t < fold.t && (s.u ?? Infinity) > fold.t,
    );
    this.add(fold.t, fold.y - 12, fold.y + 12, 0, (g) => {
      g.setAttribute('class', 'fold');
      for (const n of this.lanes) {
        svgElement('line', { x1: this.x(n), x2: this.x(n), y1: fold.y - 12, y2: fold.y + 12 }, g);
      }
      svgElement(
        'text',
        { x: this.story.people.length * this.gap, y: fold.y + 4 },
        g,
        `${fold.ms} ms${this.narrow ? '' : busy ? ' later' : ' idle'}`,
      );
    });
  }

  // Draws a shaded area for a condition that lasts for some time, such as a fault.
  span(span) {
    // Depending on its kind, the area covers the gap between the clients and a node, covers the gap
    // between two nodes, or surrounds one or two nodes.
    const own = this.x(span.lane);
    const halfWidth = this.gap * (['isolate', 'split'].includes(span.what) ? 0.56 : 0.34);
    const ends = [own, span.what === 'split' ? this.x(span.peer) : own];
    const [a, b] =
      span.what === 'link'
        ? [own, this.x(span.peer)]
        : ['replies', 'requests'].includes(span.what)
          ? [this.x(this.lanes[0]), own]
          : [Math.min(...ends) - halfWidth, Math.max(...ends) + halfWidth];
    const y1 = this.at(span.t) - 8;
    const y2 = Math.max(this.at(span.u ?? Infinity) + 4, y1 + 26);
    this.add(span.t, y1, y2, 0, (g) => {
      g.setAttribute('class', `span ${span.what}`);
      const e = svgElement(
        'rect',
        {
          x: Math.min(a, b) + this.gap * 0.12,
          width: Math.abs(b - a) - this.gap * 0.24,
          y: y1,
          rx: 8,
        },
        g,
      );
      this.spans.push({ e, y1, y2 });
      this.extendSpans();
      svgElement(
        'text',
        { x: (a + b) / 2, y: y1 + (span.what === 'repeats' ? 38 : 15) },
        g,
        span.text,
      );
    });
  }

  // Draws a message that is sent at time t and arrives at time u, along with its label.
  arrow(arrow) {
    const hasClient = arrow.from >= firstClientLane || arrow.to >= firstClientLane;
    const y1 = this.at(arrow.t);
    let x2 = this.x(arrow.to);
    let y2 = this.at(arrow.u);
    const x1 = this.x(arrow.from);
    const dir = Math.sign(x2 - x1);
    const inset = hasClient ? 7 : 5;
    // A lost message stops half a lane before its receiver, so that it never ends on a lane.
    if (arrow.lost) {
      x2 -= (dir * this.gap) / 2;
      y2 = y1 + (hasClient ? 8 : 0);
    }
    const sx = x1 + dir * inset;
    const ex = arrow.lost ? x2 : x2 - dir * inset;
    this.add(arrow.t, y1, y2, 1, (g) => {
      g.setAttribute(
        'class',
        `arrow ${arrow.kind} ${arrow.lost ? 'lost' : ''} ${arrow.minor ? 'minor' : ''}`,
      );
      g.dataset.says = describeArrow(this.story, arrow);
      // This wider, invisible path makes the arrow easier to hover over.
      svgElement('path', { d: `M${sx} ${y1}L${ex} ${y2}`, class: 'near' }, g);
      svgElement('path', { d: `M${sx} ${y1}L${ex} ${y2}` }, g);
      if (arrow.lost) {
        svgElement('path', { d: `M${ex - 5} ${y2 - 5}l10 10m0 -10l-10 10`, class: 'cross' }, g);
      } else {
        svgElement(
          'path',
          {
            d: 'M0 0L-8 -4L-8 4Z',
            class: 'head',
            transform: `translate(${ex} ${y2}) rotate(${(Math.atan2(y2 - y1, ex - sx) * 180) / Math.PI})`,
          },
          g,
        );
      }
    });
    if (!arrow.text || (!hasClient && arrow.lost)) return;
    // The label goes next to the client, or next to the sender if both ends are nodes. A message
    // that a node sends to several peers is labeled only once.
    const side = `${arrow.from} ${dir}`;
    const last = this.lastLabels.get(side);
    const crowded = !hasClient && last && y1 - last.y < 12;
    if (crowded && last.text === arrow.text) return;
    if (!hasClient && !crowded) this.lastLabels.set(side, { y: y1, text: arrow.text });
    const nearSender = hasClient ? arrow.from >= firstClientLane : !crowded;
    const [own, other] = nearSender ? [x1, this.x(arrow.to)] : [this.x(arrow.to), x1];
    const lx = arrow.lost
      ? ex + dir * 14
      : own + Math.sign(other - own) * (this.gap / 2 + (this.narrow && hasClient ? 14 : 0));
    const above = y1 + (y2 - y1) * (arrow.lost ? 1 : (lx - sx) / (ex - sx)) - (arrow.lost ? 0 : 11);
    const text = (this.narrow && arrow.short) || arrow.text;
    const w = textWidth(text, this.narrow);
    const left = lx - (arrow.lost ? (dir < 0 ? w : 0) : w / 2);
    // If the label would overlap a mark or another label, move it below the arrow or farther away.
    const ly =
      4 +
      this.reserve(
        left,
        left + w,
        [0, 19, -9, 28, -18, -27, 37].map((dy) => above + dy),
      );
    this.add(arrow.t, y1, y2, 2, (g) => {
      g.setAttribute(
        'class',
        `label ${arrow.kind} ${arrow.lost ? `lost ${dir < 0 ? 'left' : 'right'}` : ''}`,
      );
      svgElement('text', { x: lx, y: ly }, g, text);
    });
  }

  mark(mark) {
    const y = this.at(mark.t);
    const pill = isPill(mark);
    const hideText =
      this.narrow && !pill && mark.lane < firstClientLane && mark.lane !== this.story.leader;
    const text = hideText ? '' : (this.narrow && mark.short) || (mark.text ?? '');
    const lane = this.x(mark.lane);
    const w = Math.max(textWidth(text, this.narrow) + (pill ? 14 : 12), 22);
    // Put the text on the left if a log entry's arrows leave to the right, or if the text would
    // otherwise extend past the edge of the diagram.
    const left = (mark.kind === 'entry' && mark.lane === 1) || lane + w > this.width;
    const x = pill
      ? Math.max(w / 2, Math.min(lane, this.width - w / 2)) - lane
      : (left ? -w : w) / 2;
    this.reserve(lane + x - w / 2, lane + x + w / 2, [y]);
    this.add(mark.t, y - 11, y + 11, 2, (g) => {
      g.setAttribute('class', `mark ${mark.kind}`);
      g.dataset.says = describeMark(this.story, mark);
      g.setAttribute('transform', `translate(${lane} ${y})`);
      if (pill) {
        svgElement('rect', { x: x - w / 2, y: -10, width: w, height: 20, rx: 10 }, g);
        svgElement('text', { x, y: 4, class: 'in' }, g, text);
      } else if (mark.kind === 'commit' || mark.kind === 'voted') {
        svgElement('circle', { r: 7 }, g);
        svgElement('path', { d: 'M-3 0l2 2.5l4 -5', class: 'tick' }, g);
      } else {
        svgElement('rect', { x: -5, y: -5, width: 10, height: 10, rx: 2 }, g);
      }
      if (text && !pill) {
        svgElement('text', { x: left ? -12 : 12, y: 4, class: left ? 'left' : '' }, g, text);
      }
    });
  }

  // Attaches the elements near the viewport to the document, and detaches all others.
  render(top, tall) {
    const near = new Set();
    for (
      let b = Math.floor((top - 200) / bucketHeight);
      b <= Math.floor((top + tall + 200) / bucketHeight);
      b++
    ) {
      for (const item of this.buckets.get(b) ?? []) near.add(item);
    }
    for (const item of this.shown) {
      if (!near.has(item)) {
        item.e.remove();
        this.shown.delete(item);
      }
    }
    for (const item of near) {
      if (!this.shown.has(item)) {
        if (!item.e) item.draw((item.e = svgElement('g', {})));
        item.e.classList.toggle('later', item.t >= this.until);
        this.layers[item.layer].append(item.e);
        this.shown.add(item);
      }
    }
  }

  // Reveals all events before the time until, and highlights a step. Pass -1 to highlight no step.
  show(until, step) {
    this.until = until;
    for (const item of this.shown) item.e.classList.toggle('later', item.t >= until);
    this.highlight(this.band, step);
    this.extendSpans();
  }

  // Extends the shaded areas of faults down to the current playback time.
  extendSpans() {
    const now = this.until === Infinity ? Infinity : this.at(this.until) - 8;
    for (const { e, y1, y2 } of this.spans) {
      e.setAttribute('height', Math.max(26, Math.min(now, y2) - y1));
    }
  }

  highlight(band, step) {
    band.setAttribute('y', step < 0 ? 0 : this.edges[step]);
    band.setAttribute(
      'height',
      step < 0 ? 0 : Math.max(0, this.edges[step + 1] - this.edges[step]),
    );
  }

  // Labels the lanes. Exported pictures need this because they do not include the cards.
  labelLanes() {
    for (const n of this.lanes) {
      svgElement(
        'text',
        { x: this.x(n), y: 18, class: `who ${n >= firstClientLane ? 'client' : ''}` },
        this.layers[2],
        n >= firstClientLane ? this.story.people[n - firstClientLane] : `node ${n}`,
      );
    }
  }

  // Returns the node whose lane is near the coordinate x, or 0 if there is no such node.
  nodeAt(x) {
    return this.lanes.find((n) => n < firstClientLane && Math.abs(this.x(n) - x) < 16) ?? 0;
  }

  // Returns the step whose band contains the coordinate y, or -1 if there is no such step.
  stepAt(y) {
    return y < this.edges[0]
      ? -1
      : Math.min(
          this.edges.findLastIndex((e) => e <= y),
          this.story.steps.length - 1,
        );
  }
}
