// The map of replicas: a strip for each node, with a cell for each partition at the same place in every strip.
import { h, renew, svg } from './dom.js';

const columns = () => innerWidth < 640 ? 32 : 64;

export class ReplicaMap {
  // picked is called with a partition, or null.
  constructor(picked) {
    this.root = h('div', { class: 'map' });
    this.picked = picked;
    this.at = null;
  }

  show(cluster) {
    this.cluster = cluster;
    const count = cluster.partitions.length, across = Math.min(columns(), count), rows = Math.ceil(count / across) || 1;
    this.across = across;
    // Few partitions have wide cells. The gaps between them stay the same.
    const box = (i, inset) => { const x = inset * across / columns(), w = 10 - 2 * x; return `M${(i % across) * 10 + x} ${Math.floor(i / across) * 10 + inset}h${w}v${10 - 2 * inset}h${-w}z`; };
    const strips = cluster.nodes.map((node, n) => {
      const shapes = { none: '', holds: '', learns: '', leads: '', down: '', bad: '' };
      cluster.partitions.forEach((p, i) => {
        const role = p.l === n ? 'leads' : p.x?.includes(n) ? 'learns' : p.r.includes(n) ? 'holds' : 'none';
        const kind = role !== 'none' && node.state === 'down' ? 'down' : role;
        shapes[kind] += box(i, .8);
        if (kind !== 'none' && kind !== 'down' && p.v) shapes.bad += box(i, 1.6);
      });
      const picture = svg('svg', { viewBox: `0 0 ${across * 10} ${rows * 10}`, preserveAspectRatio: 'none', 'aria-hidden': 'true' },
        Object.entries(shapes).map(([kind, d]) => svg('path', { class: kind, d })), svg('path', { class: 'at' }));
      picture.style.height = `${rows * (rows > 4 ? 9 : 19)}px`;
      const cell = e => {
        const r = e.currentTarget.getBoundingClientRect(), x = Math.floor((e.clientX - r.left) / r.width * across), y = Math.floor((e.clientY - r.top) / r.height * rows);
        return Math.min(Math.max(y, 0) * across + Math.min(Math.max(x, 0), across - 1), count - 1);
      };
      const move = e => {
        const step = { ArrowLeft: -1, ArrowRight: 1, ArrowUp: -across, ArrowDown: across }[e.key];
        if (step === undefined) return;
        e.preventDefault();
        this.pick(Math.min(Math.max((this.at ?? -step) + step, 0), count - 1));
      };
      return h('div', { class: 'lane' }, h('span', { title: `${node.name} at ${node.addr}`, class: node.state === 'down' && 'bad' }, node.name), h('div', { class: 'strip', tabindex: n ? -1 : 0, role: 'img',
        'aria-label': `${node.name} leads ${node.leads} partitions and has replicas of ${node.replicas}`, onclick: e => this.pick(cell(e)), onkeydown: move }, picture));
    });
    renew(this.root, strips);
    this.mark();
  }

  pick(at) {
    this.at = at;
    this.mark();
    this.picked(this.partition());
  }

  partition() { return this.at === null ? null : this.cluster.partitions[this.at] ?? null; }

  mark() {
    for (const path of this.root.querySelectorAll('.at')) {
      path.setAttribute('d', this.at === null ? '' : `M${this.at % this.across * 10} ${Math.floor(this.at / this.across) * 10}h10v10h-10z`);
    }
  }
}
