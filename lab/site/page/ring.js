// Draws partition placement as a hash ring. The partitions are outside the ring, colored by the
// node that owns them, and the nodes' hash points are on the ring.
//
// Ring implements the Diagram methods that the stage calls. Unlike a Diagram, it does not scroll.
// Instead, it is redrawn for each step.

import { svgElement } from './diagram.js';

export class Ring {
  constructor(svg, story, { width, tall }) {
    Object.assign(this, {
      svg,
      story,
      width,
      height: Math.max(tall, 320),
      edges: Array(story.steps.length + 1).fill(0),
    });
    this.radius = Math.min(width, this.height) / 2 - 66;
    for (const [k, v] of Object.entries({
      viewBox: `0 0 ${width} ${this.height}`,
      width,
      height: this.height,
    })) {
      svg.setAttribute(k, v);
    }
  }

  // Returns the coordinates of a position on the ring. at is a fraction of the circle, measured
  // clockwise from the top, and outside is the distance from the ring in pixels.
  xy(at, outside = 0) {
    const r = this.radius + outside;
    const angle = at * 2 * Math.PI;
    return [this.width / 2 + r * Math.sin(angle), this.height / 2 - r * Math.cos(angle)].map((v) =>
      Number(v.toFixed(1)),
    );
  }

  arc(from, to, node) {
    const r = this.radius;
    const largeArc = (to - from + 1) % 1 > 0.5 ? 1 : 0;
    svgElement(
      'path',
      { d: `M${this.xy(from)}A${r} ${r} 0 ${largeArc} 1 ${this.xy(to)}`, class: `arc n${node}` },
      this.svg,
    );
  }

  // Draws the placement as it was just before the time until, and highlights the partition that
  // moves in the given step.
  show(until, step) {
    const { ring, nodes, arrows, steps } = this.story;
    const joined = until > ring.join;
    const count = ring.owners.length;
    const points = (ring.points ?? []).filter((point) => joined || point.n < nodes);
    const moves = arrows.filter((a) => a.t < until);
    this.svg.replaceChildren();
    points.forEach((point, i) => this.arc(points.at(i - 1).at, point.at, point.n));
    ring.owners.forEach((originalOwner, i) => {
      const move = moves.find((a) => a.partition === i + 1);
      if (!points.length) {
        this.arc((i - 0.46) / count, (i + 0.46) / count, move?.to ?? originalOwner);
      }
      this.partition(i / count, i + 1, originalOwner, move, move && move.t === steps[step]?.t);
    });
    for (const point of points) this.point(point, point.n === nodes);
    const [x, y] = [this.width / 2, this.height / 2];
    svgElement(
      'text',
      { x, y: y - 4, class: 'middle' },
      this.svg,
      joined ? `${moves.length} of ${count} moved` : `${count} partitions`,
    );
    svgElement(
      'text',
      { x, y: y + 16, class: 'legend' },
      this.svg,
      points.length ? '■ partition  ● node ↻' : '■ partition',
    );
  }

  partition(at, number, originalOwner, move, isCurrent) {
    const g = svgElement(
      'g',
      {
        class: `part n${move?.to ?? originalOwner} ${move ? 'moved' : ''} ${isCurrent ? 'now' : ''}`,
      },
      this.svg,
    );
    const [x, y] = this.xy(at, 36);
    g.dataset.says = move
      ? `Partition ${number} has moved from node ${originalOwner} to node ${move.to}.`
      : `Partition ${number} is on node ${originalOwner}.`;
    svgElement('path', { d: `M${this.xy(at, 4)}L${x} ${y}` }, g);
    svgElement('rect', { x: x - 23, y: y - 18, width: 46, height: 36, rx: 7 }, g);
    svgElement('text', { x, y: y - 3, class: 'number' }, g, number);
    svgElement(
      'text',
      { x, y: y + 12 },
      g,
      move ? `${originalOwner} → ${move.to}` : `node ${originalOwner}`,
    );
  }

  point(point, fresh) {
    const g = svgElement('g', { class: `point n${point.n} ${fresh ? 'fresh' : ''}` }, this.svg);
    const [x, y] = this.xy(point.at, -17);
    g.dataset.says = `This is a hash point of node ${point.n}, which owns the arc before it.`;
    svgElement('path', { d: `M${this.xy(point.at, 7)}L${x} ${y}` }, g);
    svgElement('circle', { cx: x, cy: y, r: this.radius < 150 ? 7 : 8.5 }, g);
    svgElement('text', { x, y: y + 4 }, g, point.n);
  }

  render() {}
  highlight() {}
  labelLanes() {}
  stepAt() {
    return -1;
  }
  nodeAt() {
    return 0;
  }
}
