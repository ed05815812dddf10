// Draws a placement as a ring: the partitions outside, coloured by their node, and the nodes' points on it.
// It has the methods of Diagram that the stage needs. The picture stands still, and each step changes it.
import { el } from './diagram.js';

export class Ring {
  constructor(svg, story, { width, tall }) {
    Object.assign(this, { svg, story, width, height: Math.max(tall, 320), edges: Array(story.steps.length + 1).fill(0) });
    this.radius = Math.min(width, this.height) / 2 - 66;
    for (const [k, v] of Object.entries({ viewBox: `0 0 ${width} ${this.height}`, width, height: this.height })) svg.setAttribute(k, v);
  }

  // xy is the place at a fraction of the circle, clockwise from the top, and some pixels outside of it.
  xy(at, outside = 0) {
    const r = this.radius + outside, angle = at * 2 * Math.PI;
    return [this.width / 2 + r * Math.sin(angle), this.height / 2 - r * Math.cos(angle)].map(v => Number(v.toFixed(1)));
  }

  arc(from, to, node) {
    const r = this.radius, long = (to - from + 1) % 1 > .5 ? 1 : 0;
    el('path', { d: `M${this.xy(from)}A${r} ${r} 0 ${long} 1 ${this.xy(to)}`, class: `arc n${node}` }, this.svg);
  }

  // show draws the placement just before a moment, and marks the move of a step.
  show(until, step) {
    const { ring, nodes, arrows, steps } = this.story, joined = until > ring.join, count = ring.owners.length;
    const points = (ring.points ?? []).filter(p => joined || p.n < nodes), moves = arrows.filter(a => a.t < until);
    this.svg.replaceChildren();
    points.forEach((p, i) => this.arc(points.at(i - 1).at, p.at, p.n));
    ring.owners.forEach((first, i) => {
      const move = moves.find(a => a.text === `partition ${i + 1}`);
      if (!points.length) this.arc((i - .46) / count, (i + .46) / count, move?.to ?? first);
      this.partition(i / count, i + 1, first, move, move && move.t === steps[step]?.t);
    });
    for (const p of points) this.point(p, p.n === nodes);
    const [x, y] = [this.width / 2, this.height / 2];
    el('text', { x, y: y - 4, class: 'middle' }, this.svg, joined ? `${moves.length} of ${count} moved` : `${count} partitions`);
    el('text', { x, y: y + 16, class: 'legend' }, this.svg, points.length ? '■ partition  ● node ↻' : '■ partition');
  }

  partition(at, number, first, move, now) {
    const g = el('g', { class: `part n${move?.to ?? first} ${move ? 'moved' : ''} ${now ? 'now' : ''}` }, this.svg), [x, y] = this.xy(at, 36);
    g.dataset.says = move ? `Partition ${number} has moved from node ${first} to node ${move.to}.` : `Partition ${number} is on node ${first}.`;
    el('path', { d: `M${this.xy(at, 4)}L${x} ${y}` }, g);
    el('rect', { x: x - 23, y: y - 18, width: 46, height: 36, rx: 7 }, g);
    el('text', { x, y: y - 3, class: 'number' }, g, number);
    el('text', { x, y: y + 12 }, g, move ? `${first} → ${move.to}` : `node ${first}`);
  }

  point(p, fresh) {
    const g = el('g', { class: `point n${p.n} ${fresh ? 'fresh' : ''}` }, this.svg), [x, y] = this.xy(p.at, -17);
    g.dataset.says = `A point of node ${p.n}. The part of the ring before it belongs to node ${p.n}.`;
    el('path', { d: `M${this.xy(p.at, 7)}L${x} ${y}` }, g);
    el('circle', { cx: x, cy: y, r: this.radius < 150 ? 7 : 8.5 }, g);
    el('text', { x, y: y + 4 }, g, p.n);
  }

  render() {}
  cover() {}
  heads() {}
  stepAt() { return -1; }
  nodeAt() { return 0; }
}
