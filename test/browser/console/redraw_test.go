package console

import (
	"testing"

	"github.com/prakashpandey/vegadb/test/browser"
)

// redrawRandomly is a script that redraws a list 300 times, with a fixed seed. Each time, the rows
// are shuffled, some of them are dropped, and siblings of the same kind come and go. It sets
// window.result to "ok", or to the first broken promise of patchChildren.
const redrawRandomly = `import('/console/page/dom.js').then(({h, patchChildren}) => {
	let seed = 1, clicked;
	const random = (n) => (seed = seed * 48271 % 2147483647) % n;
	const root = document.body.appendChild(h('div'));
	const row = (key, round) => {
		const input = h('input');
		return h('div', {key},
			random(2) === 0 && h('button', {}, 'other'),
			h('button', {class: 'act', onclick: () => clicked = key + round}, key),
			h('form', {onreset: (e) => { e.preventDefault(); clicked = input.value; }}, input));
	};
	const find = (key, selector) => root.querySelector('[key=' + key + '] ' + selector);
	let before = new Map();
	for (let round = 0; round < 300; round++) {
		const keys = [...'abcdef'].filter(() => random(8)).map(k => [random(100), k]).sort().map(x => x[1]);
		const focused = document.activeElement;
		patchChildren(root, random(2) === 0 && h('div'), h('div', {}, keys.map(key => row(key, round))));
		if ([...root.querySelectorAll('.act')].map(b => b.textContent).join() !== keys.join()) return 'wrong order';
		const after = new Map(keys.map(key => [key, find(key, '.act')]));
		for (const [key, button] of after) {
			button.click();
			if (clicked !== key + round) return 'an old handler ran';
			if (!before.has(key)) find(key, 'input').value = 'typed ' + key;
			else if (before.get(key) !== button) return 'a button was replaced';
			find(key, 'form').reset();
			if (clicked !== 'typed ' + key) return 'typed text was lost';
		}
		if (focused.isConnected && document.activeElement !== focused) return 'the focus was lost';
		if (keys.length) find(keys[random(keys.length)], random(2) ? 'input' : '.act').focus();
		before = after;
	}
	return 'ok';
}).then(result => window.result = result), null`

func TestRedraw_KeepsControlsFocusAndTypedText(t *testing.T) {
	p := browser.Open(t, pageURL(startNode(t), "cluster"))
	browser.Value[any](p, redrawRandomly)
	p.Wait(`window.result`)
	if result := browser.Value[string](p, `window.result`); result != "ok" {
		t.Error(result)
	}
}
