// Draws the replica map. Each node is a horizontal strip with one cell per partition, and a
// partition has the same position in every strip.

import { h, patchChildren, svg } from './dom.js';

const columns = () => (innerWidth < 640 ? 32 : 64);

export class ReplicaMap {
  // onSelect is called with the selected partition, or with null if there is no selection.
  constructor(onSelect) {
    this.root = h('div', { class: 'map' });
    this.onSelect = onSelect;
    this.selected = null;
  }

  show(cluster) {
    this.cluster = cluster;
    const count = cluster.partitions.length;
    const columnCount = Math.min(columns(), count);
    const rows = Math.ceil(count / columnCount) || 1;
    this.columnCount = columnCount;
    // The cells become wider when there are few partitions, so scale the inset to keep the gaps
    // between cells constant.
    const cellPath = (i, inset) => {
      const x = (inset * columnCount) / columns();
      const w = 10 - 2 * x;
      return `M${(i % columnCount) * 10 + x} ${Math.floor(i / columnCount) * 10 + inset}h${w}v${10 - 2 * inset}h${-w}z`;
    };
    const strips = cluster.nodes.map((node, n) => {
      const shapes = { none: '', holds: '', learns: '', leads: '', down: '', bad: '' };
      cluster.partitions.forEach((partition, i) => {
        const role =
          partition.l === n
            ? 'leads'
            : partition.x?.includes(n)
              ? 'learns'
              : partition.r.includes(n)
                ? 'holds'
                : 'none';
        const kind = role !== 'none' && node.state === 'down' ? 'down' : role;
        shapes[kind] += cellPath(i, 0.8);
        if (kind !== 'none' && kind !== 'down' && partition.v) shapes.bad += cellPath(i, 1.6);
      });
      const picture = svg(
        'svg',
        {
          viewBox: `0 0 ${columnCount * 10} ${rows * 10}`,
          preserveAspectRatio: 'none',
          'aria-hidden': 'true',
        },
        Object.entries(shapes).map(([kind, d]) => svg('path', { class: kind, d })),
        svg('path', { class: 'at' }),
      );
      picture.style.height = `${rows * (rows > 4 ? 9 : 19)}px`;
      const cell = (e) => {
        const bounds = e.currentTarget.getBoundingClientRect();
        const x = Math.floor(((e.clientX - bounds.left) / bounds.width) * columnCount);
        const y = Math.floor(((e.clientY - bounds.top) / bounds.height) * rows);
        return Math.min(
          Math.max(y, 0) * columnCount + Math.min(Math.max(x, 0), columnCount - 1),
          count - 1,
        );
      };
      const move = (e) => {
        const step = {
          ArrowLeft: -1,
          ArrowRight: 1,
          ArrowUp: -columnCount,
          ArrowDown: columnCount,
        }[e.key];
        if (step === undefined) return;
        e.preventDefault();
        this.pick(Math.min(Math.max((this.selected ?? -step) + step, 0), count - 1));
      };
      return h(
        'div',
        { class: 'lane', key: node.id },
        h(
          'span',
          { title: `${node.name} at ${node.addr}`, class: node.state === 'down' && 'bad' },
          node.name,
        ),
        h(
          'div',
          {
            class: 'strip',
            tabindex: n ? -1 : 0,
            role: 'img',
            'aria-label': `${node.name} leads ${node.leads} partitions and holds ${node.replicas} replicas`,
            onclick: (e) => this.pick(cell(e)),
            onkeydown: move,
          },
          picture,
        ),
      );
    });
    patchChildren(this.root, strips);
    this.mark();
  }

  pick(index) {
    this.selected = index;
    this.mark();
    this.onSelect(this.partition());
  }

  partition() {
    return this.selected === null ? null : (this.cluster.partitions[this.selected] ?? null);
  }

  mark() {
    for (const path of this.root.querySelectorAll('.at')) {
      path.setAttribute(
        'd',
        this.selected === null
          ? ''
          : `M${(this.selected % this.columnCount) * 10} ${Math.floor(this.selected / this.columnCount) * 10}h10v10h-10z`,
      );
    }
  }
}
