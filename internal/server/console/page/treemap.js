// A squarified treemap (Bruls, Huizing and van Wijk, 2000). An item is { label, size, bytes, title, color, children, open }.
import { h } from './dom.js';

const headHeight = 24, padding = 3;

// squarify divides a rectangle among items, which are in descending order. It fills a strip along the shorter side for as long as
// another item makes the strip's tiles more square.
function squarify(items, x, y, width, height) {
  const placed = [], scale = width * height / items.reduce((sum, item) => sum + item.bytes, 0);
  for (let from = 0, to; from < items.length; from = to) {
    const upright = width >= height, side = upright ? height : width, area = i => items[i].bytes * scale;
    const worstRatio = (sum, last) => Math.max(area(from) * (side / sum) ** 2, (sum / side) ** 2 / area(last));
    let sum = area(from), at = 0;
    for (to = from + 1; to < items.length && worstRatio(sum + area(to), to) <= worstRatio(sum, to - 1); to++) sum += area(to);
    const thickness = sum / side;
    for (let i = from; i < to; i++) {
      const length = area(i) / thickness;
      placed.push(upright ? [items[i], x, y + at, thickness, length] : [items[i], x + at, y, length, thickness]);
      at += length;
    }
    if (upright) { x += thickness; width -= thickness; } else { y += thickness; height -= thickness; }
  }
  return placed;
}

// tiles returns the elements for items in a rectangle, in pixels. Children follow their parent, and cover all of it but its name.
export function tiles(items, rectangle, depth = 0) {
  const sorted = items.filter(item => item.bytes > 0).sort((a, b) => b.bytes - a.bytes);
  return squarify(sorted, ...rectangle).flatMap(([item, x, y, width, height]) => {
    if (!(width >= 3 && height >= 3)) return [];
    const nested = item.children?.length > 0 && width > 70 && height > 2.5 * headHeight;
    const tile = h(item.open ? 'button' : 'div', { class: `${item.color} ${nested ? 'nested' : ''}`, title: item.title, onclick: item.open },
      width > 44 && height > headHeight && [h('b', {}, item.label), (nested ? width > 180 : height > 2 * headHeight) && h('span', {}, item.size)]);
    tile.style.cssText = `left: ${x}px; top: ${y}px; width: ${width - 2}px; height: ${height - 2}px; --depth: ${depth}`;
    const inside = [x + padding, y + headHeight, width - 2 * padding, height - headHeight - padding];
    return [tile, ...nested ? tiles(item.children, inside, depth + 1) : []];
  });
}
