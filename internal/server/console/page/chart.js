// A time series chart. The lines are drawn in an SVG that stretches to fill its container, so
// resizing does not require a redraw. The labels are HTML, so that they are not stretched.

import { timeOfDay } from './format.js';
import { h, svg } from './dom.js';

const charts = new Set();
// The time under the pointer, or null. All charts share it, so their cursors move together.
let hoverTime = null;

// Returns a linear axis. Its maximum is a round number that is still round when halved. place maps
// a value to a position from 0 (top) to 1 (bottom), and lines lists the grid line values.
function linearAxis(top, base) {
  const unit =
    base === 1024
      ? 1024 ** Math.max(0, Math.floor(Math.log(Math.max(top, 1)) / Math.log(1024)))
      : 1;
  const power = 10 ** Math.floor(Math.log10(Math.max(top / unit, 1e-9)));
  const high =
    [1, 2, 4, 6, 10].map((m) => m * power * unit).find((v) => v >= top * 0.999) ??
    10 * power * unit;
  return { place: (v) => 1 - v / high, lines: [high / 2, high] };
}

// Returns a logarithmic axis, which is used for durations.
function logAxis(low, high) {
  const from = Math.floor(Math.log10(low));
  const to = Math.max(Math.ceil(Math.log10(high)), from + 2);
  const lines = [];
  for (let d = from + 1; d <= to; d += to - from > 4 ? 2 : 1) lines.push(10 ** d);
  return { place: (v) => 1 - (Math.log10(Math.max(v, 10 ** from)) - from) / (to - from), lines };
}

// Returns two or three labels for the time axis, placed at round times.
function ticks(from, to) {
  const step = [20, 120, 300, 1200].map((s) => s * 1000).find((ms) => (to - from) / ms <= 3);
  const labels = [];
  for (let t = Math.ceil(from / step) * step; t <= to; t += step) {
    const label = h('span', {}, step < 60000 ? timeOfDay(t) : timeOfDay(t).slice(0, 5));
    const share = (t - from) / (to - from);
    label.style.left = `${share * 100}%`;
    // Skip labels that would extend past the edge of the chart.
    if (share > 0.05 && share < 0.95) labels.push(label);
  }
  return labels;
}

export class Chart {
  // series(samples) returns the lines to draw as [{ name, color, values }], where values contains
  // one number per sample, or null if the sample has no data.
  //
  // of is a subtitle such as "slowest node". It explains how the values of several nodes are
  // combined when they are not simply summed. least is the smallest allowed maximum of a linear
  // axis.
  constructor({
    title,
    of,
    note,
    unit,
    series,
    stacked = false,
    log = false,
    base = 10,
    least = 1,
  }) {
    Object.assign(this, { title, unit, series, stacked, log, base, least });
    this.now = h('strong');
    this.of = h('small', {}, of && ` ${of}`);
    this.times = h('div', { class: 'times', 'aria-hidden': 'true' });
    this.legend = h('ul');
    this.svg = svg('svg', {
      viewBox: '0 0 1000 1000',
      preserveAspectRatio: 'none',
      'aria-hidden': 'true',
    });
    this.axis = h('div', { class: 'axis', 'aria-hidden': 'true' });
    this.cursor = h('i', { hidden: true });
    this.plot = h(
      'div',
      { class: 'plot', tabindex: 0, role: 'img', 'aria-label': title },
      this.svg,
      this.axis,
      this.cursor,
    );
    this.plot.addEventListener('pointermove', (e) => {
      const box = this.plot.getBoundingClientRect();
      setHoverTime(this.from + ((this.to - this.from) * (e.clientX - box.left)) / box.width);
    });
    this.plot.addEventListener('pointerleave', () => setHoverTime(null));
    this.plot.addEventListener('blur', () => setHoverTime(null));
    this.plot.addEventListener('keydown', (e) => {
      const step = { ArrowLeft: -1, ArrowRight: 1 }[e.key];
      if (!step || !this.samples?.length) return;
      e.preventDefault();
      const i =
        hoverTime === null
          ? this.samples.length - 1
          : Math.min(Math.max(this.nearest(hoverTime) + step, 0), this.samples.length - 1);
      setHoverTime(this.samples[i].t);
    });
    this.root = h(
      'article',
      { class: 'chart' },
      h('h2', { title: note }, title, this.of),
      this.now,
      this.plot,
      this.times,
      this.legend,
    );
    charts.add(this);
  }

  nearest(t) {
    let best = 0;
    this.samples.forEach((s, i) => {
      if (Math.abs(s.t - t) < Math.abs(this.samples[best].t - t)) best = i;
    });
    return best;
  }

  draw(samples, from, to, several) {
    this.of.hidden = !several;
    this.times.replaceChildren(...ticks(from, to));
    Object.assign(this, { samples, from, to });
    this.lines = this.series(samples);
    const sums = samples.map(() => 0);
    const drawn = [];
    let high = 0;
    let low = Infinity;
    for (const line of this.lines) {
      const top = line.values.map((v, i) => (this.stacked && v !== null ? (sums[i] += v) : v));
      const bottom = this.stacked ? top.map((v, i) => v - (line.values[i] ?? 0)) : null;
      for (const v of top) {
        if (v) {
          high = Math.max(high, v);
          low = Math.min(low, v);
        }
      }
      drawn.push({ line, top, bottom });
    }
    const { place, lines } = this.log
      ? logAxis(low === Infinity ? 1e-5 : low, high || 1e-3)
      : linearAxis(Math.max(high, this.least), this.base);
    const x = samples.map((s) => ((s.t - from) / (to - from)) * 1000);
    const y = (v) => place(v) * 960 + 40;
    // Break the line where samples are missing because the node was down or suspended.
    const gap = samples.map((s, i) => i > 0 && s.t - samples[i - 1].t > 20000);
    const path = (values) => {
      let d = '';
      let pen = 'M';
      values.forEach((v, i) => {
        if (v === null || v === undefined) {
          pen = 'M';
          return;
        }
        if (gap[i]) pen = 'M';
        d += `${pen}${x[i].toFixed(1)} ${y(v).toFixed(1)}`;
        pen = 'L';
      });
      return d;
    };
    const shapes = lines.map((v) => svg('path', { class: 'grid', d: `M0 ${y(v)}H1000` }));
    for (const { line, top, bottom } of drawn) {
      if (this.stacked && samples.length) {
        const back = bottom
          .map((v, i) => `L${x[i].toFixed(1)} ${y(v).toFixed(1)}`)
          .reverse()
          .join('');
        shapes.push(
          svg('path', {
            class: `area ${line.color}`,
            d: path(top).replace(/(?!^)M/g, 'L') + back + 'Z',
          }),
        );
      }
      shapes.push(
        svg('path', {
          class: `line ${line.color} ${line.dashed ? 'dashed' : ''}`,
          d: path(this.stacked ? top.map((v, i) => (line.values[i] ? v : null)) : top),
        }),
      );
    }
    this.svg.replaceChildren(...shapes);
    this.axis.replaceChildren(
      ...lines.map((v) => {
        const e = h('span', {}, this.unit(v));
        e.style.top = `${y(v) / 10}%`;
        return e;
      }),
    );
    this.updateReadout();
  }

  // Updates the headline value and the legend with the sample under the pointer, or with the latest
  // sample if the pointer is not over a chart.
  updateReadout() {
    if (!this.samples) return;
    const i =
      hoverTime === null || !this.samples.length
        ? this.samples.length - 1
        : this.nearest(hoverTime);
    const at = this.samples[i];
    const value = (line) =>
      line.values[i] === null || line.values[i] === undefined ? '–' : this.unit(line.values[i]);
    this.now.textContent =
      !at || !this.lines.length
        ? '–'
        : this.stacked
          ? this.unit(this.lines.reduce((sum, l) => sum + (l.values[i] ?? 0), 0))
          : value(this.lines[0]);
    this.legend.replaceChildren(
      ...this.lines.map((l) => h('li', { class: l.color }, l.name, ' ', h('b', {}, value(l)))),
    );
    this.plot.setAttribute(
      'aria-label',
      `${this.title}: ${this.lines.map((l) => `${l.name} ${value(l)}`).join(', ')}`,
    );
    this.cursor.hidden = hoverTime === null || !at;
    if (!this.cursor.hidden) {
      const share = (at.t - this.from) / (this.to - this.from);
      this.cursor.style.left = `${share * 100}%`;
      this.cursor.dataset.time = timeOfDay(at.t);
      this.cursor.classList.toggle('flip', share > 0.7);
    }
  }
}

function setHoverTime(t) {
  hoverTime = t;
  for (const chart of charts) chart.updateReadout();
}
