// Draws a squarified treemap (Bruls, Huizing and van Wijk, 2000). Each item has the form { label,
// caption, size, bytes, title, color, children, open }. The caption is an optional short label.

import { h } from './dom.js';

const labelHeight = 24;
const padding = 3;

// Divides a rectangle among items, which must be sorted by descending size. It fills one strip at a
// time along the shorter side, and keeps adding items to a strip as long as doing so makes the
// tiles closer to square.
function squarify(items, x, y, width, height) {
  const placed = [];
  const scale = (width * height) / items.reduce((sum, item) => sum + item.bytes, 0);
  for (let from = 0, to; from < items.length; from = to) {
    const vertical = width >= height;
    const side = vertical ? height : width;
    const area = (i) => items[i].bytes * scale;
    const worstRatio = (sum, last) =>
      Math.max(area(from) * (side / sum) ** 2, (sum / side) ** 2 / area(last));
    let sum = area(from);
    let offset = 0;
    for (
      to = from + 1;
      to < items.length && worstRatio(sum + area(to), to) <= worstRatio(sum, to - 1);
      to++
    ) {
      sum += area(to);
    }
    const thickness = sum / side;
    for (let i = from; i < to; i++) {
      const length = area(i) / thickness;
      placed.push(
        vertical
          ? [items[i], x, y + offset, thickness, length]
          : [items[i], x + offset, y, length, thickness],
      );
      offset += length;
    }
    if (vertical) {
      x += thickness;
      width -= thickness;
    } else {
      y += thickness;
      height -= thickness;
    }
  }
  return placed;
}

// Returns the elements that display items within rectangle, which is [x, y, width, height] in
// pixels. Child tiles come after their parent, and cover everything except the parent's label.
export function tiles(items, rectangle, depth = 0) {
  const sorted = items.filter((item) => item.bytes > 0).sort((a, b) => b.bytes - a.bytes);
  return squarify(sorted, ...rectangle).flatMap(([item, x, y, width, height]) => {
    if (!(width >= 3 && height >= 3)) return [];
    const nested = item.children?.length > 0 && width > 70 && height > 2.5 * labelHeight;
    const tile = h(
      item.open ? 'button' : 'div',
      { class: `${item.color} ${nested ? 'nested' : ''}`, title: item.title, onclick: item.open },
      width > 44 &&
        height > labelHeight && [
          h('b', {}, item.caption ?? item.label),
          (nested ? width > 180 : height > 2 * labelHeight) && h('span', {}, item.size),
        ],
    );
    tile.style.cssText =
      `left: ${x}px; top: ${y}px; ` +
      `width: ${width - 2}px; height: ${height - 2}px; --depth: ${depth}`;
    const inside = [
      x + padding,
      y + labelHeight,
      width - 2 * padding,
      height - labelHeight - padding,
    ];
    return [tile, ...(nested ? tiles(item.children, inside, depth + 1) : [])];
  });
}
